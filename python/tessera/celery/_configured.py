# SPDX-License-Identifier: Apache-2.0
"""The part of an application that loads its settings."""

from __future__ import annotations

import datetime
import os
import sys
from typing import TYPE_CHECKING, Any

from tessera.celery import _current, exceptions, signals
from tessera.celery._settings import Settings, entries_of, imported

if TYPE_CHECKING:
    pass


class Configured:
    """The methods of Celery that load and interpret its settings."""

    conf: Settings
    configured: bool
    namespace: str | None
    on_configure: signals.Signal
    on_after_configure: signals.Signal
    _is_announced: bool
    _source: tuple[Any, bool]

    def _configure(self) -> None:
        if self.configured:
            return
        self.configured = True
        self.on_configure.send(self)
        source, is_optional = self._source
        try:
            loaded = {} if source is None else entries_of(imported(source), self.namespace)
        except ImportError:
            self.configured, loaded = is_optional, {}
            if not is_optional:
                raise
        vars(self.conf)["_loaded"] = loaded
        if "django.conf" in sys.modules:
            imported("django.core.signals:setting_changed").connect(self._reload)
        _current.plans.clear()
        self.on_after_configure.send(self, source=self.conf)

    def _reload(self, **unused: Any) -> None:
        """A test has overridden a setting of Django."""
        if self._source[0] is not None:
            vars(self.conf)["_loaded"] = entries_of(imported(self._source[0]), self.namespace)
            _current.plans.clear()

    def config_from_object(
        self, obj: Any, silent: bool = False, force: bool = False, namespace: str | None = None
    ) -> None:
        """Take the settings from a module, a class or a mapping.

        Settings that you assign to `conf` take precedence.

        Parameters
        ----------
        obj : object or str
            The source, or its name, such as "django.conf:settings".
        silent : bool, default False
            Whether to ignore a source that cannot be imported.
        force : bool, default False
            Whether to load the settings now, instead of when they are first needed.
        namespace : str, optional
            The prefix of the names of the settings in the source, such as "CELERY".
        """
        was_configured, self.configured = self.configured, False
        self._source, self.namespace = (obj, silent), namespace or self.namespace
        if force or was_configured:
            self._configure()

    def config_from_envvar(
        self, variable_name: str, silent: bool = False, force: bool = False
    ) -> None:
        """Take the settings from the module that an environment variable names.

        Parameters
        ----------
        variable_name : str
            The name of the variable.
        silent : bool, default False
            Whether to ignore a variable that is not set, or a module that cannot be imported.
        force : bool, default False
            Whether to load the settings now, instead of when they are first needed.
        """
        if os.environ.get(variable_name):
            self.config_from_object(os.environ[variable_name], silent, force)
        elif not silent:
            raise exceptions.ImproperlyConfigured(f"the variable {variable_name} is not set")

    def _announce(self) -> None:
        """Say once what takes the place of the broker, and which settings have no effect."""
        if self._is_announced:
            return
        self._is_announced = True
        urls = (self.conf.broker_url, self.conf.result_backend)
        if schemes := list(
            dict.fromkeys(f"{str(url).partition(':')[0]}://" for url in urls if url)
        ):
            place = f"at {named}" if (named := _current.scheduler()) else "of this machine"
            _current.say_once(
                f"the Tessera scheduler {place} is used instead of {' and '.join(schemes)}"
            )
        if names := self.conf.unsupported():
            _current.say_once(f"these settings have no effect: {', '.join(names)}")

    @property
    def timezone(self) -> Any:
        """The time zone that the settings `timezone` and `enable_utc` select."""
        zone = self.conf.timezone
        if zone in (None, "UTC"):
            is_utc = zone or self.conf.enable_utc
            return datetime.UTC if is_utc else datetime.datetime.now().astimezone().tzinfo
        return imported("zoneinfo:ZoneInfo")(zone) if isinstance(zone, str) else zone

    def now(self) -> datetime.datetime:
        """Return the current time.

        Returns
        -------
        datetime
            The time in the application's time zone.
        """
        return datetime.datetime.now(self.timezone)
