# SPDX-License-Identifier: Apache-2.0
"""The settings of this process, and the warnings about those that have no effect.

There are two layers. `assigned` holds what `config.set` was given, by dotted names. Below it lies
what Dask's files and variables say, which is read when a setting is first needed.
"""

import contextlib
import os
import sys
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from tessera import _core
from tessera._runtime import settings_known as known
from tessera._runtime import settings_sources as sources
from tessera._runtime.machine import THREADS_MAX, processors
from tessera._util.warnings import warn
from tessera.utils import parse_bytes

# Child processes, such as workers, inherit this variable and do not repeat a warning.
WARNED_VARIABLE = "TESSERA_SETTINGS_WARNED"
THREADS, THREADS_VARIABLE = "tessera.threads", "TESSERA_NUM_THREADS"
MEMORY_LIMIT, SPILL_LIMIT = "tessera.memory-limit", "tessera.spill-limit"
REMOTE_DATA = "tessera.remote-data"
SESSION_OPTIONS = THREADS, MEMORY_LIMIT, SPILL_LIMIT, REMOTE_DATA
_REMOTE_CHOICES = "auto", "spill", "reread"  # in the order of tess_remote_data
MISSING: Any = object()

assigned: dict[str, Any] = {}
origin: dict[str, Any] = {}  # the arguments of sources.collect
is_for_dask = False  # the program imports Dask's names, so no setting is meant for a real Dask
_loaded: list[dict[Any, Any]] = []
fixed: dict[str, int] = {}  # the session options that are in use


def plain(key: str) -> str:
    return key.replace("__", ".").replace("_", "-")


def _tell_engine() -> None:
    """Pass on the setting that applies while expressions are built, and not only to computes."""
    names = (get if _loaded else assigned.get)("optimization.disable")
    listed = names if isinstance(names, list | tuple | set | frozenset) else [names]
    _core.allow_cuts("cuts" not in listed and "*" not in listed)


def _threads_for(value: Any) -> int:
    """Return the number of threads if `value` is assigned to the setting, or 0 for the default."""
    name = THREADS
    if value is None and os.environ.get(THREADS_VARIABLE):
        name, value = THREADS_VARIABLE, os.environ[THREADS_VARIABLE]
    elif value is None and (value := _find_loaded(THREADS)) in (None, MISSING):
        return 0
    if not str(value).isdecimal() or int(value) > THREADS_MAX:
        raise ValueError(f"{name} must be an integer from 0 to {THREADS_MAX}, not {value!r}")
    if int(value) == 0 and name == THREADS and os.environ.get(THREADS_VARIABLE):
        return min(processors(), THREADS_MAX)  # the engine would read the variable
    return int(value)


def _size_for(name: str, value: Any) -> int:
    problem = f"{name} must be a number of bytes or a size such as '4GB', not {value!r}"
    try:
        size = parse_bytes(str(value))
    except ValueError:
        raise ValueError(problem) from None
    if size == 0 and str(value) == "0":  # the engine would take 0 as unset
        return -1 if name == SPILL_LIMIT else sys.maxsize
    if not 1 < size <= sys.maxsize:  # a fraction up to 1.0 is hardly meant as bytes
        raise ValueError(problem)
    return size


def _option_for(name: str, value: Any) -> int:
    """Return a session option if `value` is assigned to it. With 0, the engine reads its variable."""
    if name == THREADS:
        return _threads_for(value)
    if value is None and not os.environ.get(name.upper().replace(".", "_").replace("-", "_")):
        value = _find_loaded(name)
    if value is None or value is MISSING:
        return 0
    if name != REMOTE_DATA:
        return _size_for(name, value)
    if value not in _REMOTE_CHOICES:
        raise ValueError(f"{name} must be one of {_REMOTE_CHOICES}, not {value!r}")
    return _REMOTE_CHOICES.index(value) + 1


def use(name: str) -> int:
    """Return a session option, which can then no longer change."""
    if name not in fixed:
        fixed[name] = _option_for(name, assigned.get(name))
    return fixed[name]


def threads() -> int:
    """Return the number of threads of this process, or 0 for the default. It is then fixed."""
    return use(THREADS)


def memory_options() -> dict[str, Any]:
    """Return the arguments for the memory and scratch space of a session of this process."""
    return {
        "memory_limit": use(MEMORY_LIMIT),
        "spill_directory": temporary_directory(),
        "spill_limit": use(SPILL_LIMIT),
        "remote_data": use(REMOTE_DATA),
    }


def check_option(name: str, value: Any) -> None:
    """Raise an error if assigning `value` to a session option could not take effect."""
    default = processors() if name == THREADS else 0
    wanted = _option_for(name, value) or default
    if name in fixed and wanted != (fixed[name] or default):
        raise RuntimeError(
            f"{name} cannot change, because the threads have started; "
            "set it before you create the first array or client, or compute anything"
        )


def restore(earlier: Mapping[str, Any]) -> None:
    """Replace what has been assigned, except for the session options that are in use."""
    lasting = {
        name: assigned[name] for name in SESSION_OPTIONS if name in fixed and name in assigned
    }
    assigned.clear()
    assigned.update(earlier, **lasting)
    _tell_engine()


def load() -> None:
    """Read the files and variables again."""
    errors: list[str] = []
    tree = sources.collect(**origin, on_error=None if is_for_dask else errors.append)
    _loaded[:] = [tree]
    _tell_engine()
    for error in errors:
        warn_once(error)
    _warn_of_unused(
        {name: part for name, part in tree.items() if is_for_dask or name != "distributed"}
    )


def loaded() -> dict[Any, Any]:
    if not _loaded:
        load()
    return _loaded[0]


def _find_loaded(key: str) -> Any:
    found: Any = loaded()
    for name in key.split("."):
        is_tree = isinstance(found, dict)
        found = found.get(sources.spelling(name, found), MISSING) if is_tree else MISSING
    return found


def get(key: str, default: Any = None) -> Any:
    key = plain(key)
    own = assigned.get(key, MISSING)
    if own is not MISSING and not isinstance(own, dict):
        return own
    found = _find_loaded(key)
    inner = [
        name[len(key) + 1 :].partition(".")[0] for name in assigned if name.startswith(f"{key}.")
    ]
    if own is MISSING and not inner:
        return default if found is MISSING else found
    tree = sources.merge(*(one for one in (found, own) if isinstance(one, dict)))
    for name in dict.fromkeys(inner):
        tree[sources.spelling(name, tree)] = get(f"{key}.{name}")
    return tree


def of_clusters(key: str) -> Any:
    """Return one of the settings whose default depends on the mode."""
    value = get(key)
    return known.CLUSTERS[key] if value is None else value


def _flat(settings: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """The settings by their full names, with those inside nested dicts."""
    found = {}
    for key, value in settings.items():
        name = prefix + plain(str(key))
        found[name] = value
        if isinstance(value, dict):
            found.update(_flat(value, f"{name}."))
    return found


def assign(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Store the settings, and return them by their full names."""
    given = _flat(settings)
    for name in given.keys() & SESSION_OPTIONS:
        check_option(name, given[name])
    leaves = ((name, value) for name, value in given.items() if not isinstance(value, dict))
    # A scheduler is checked by compute(), and the settings of clusters when one is used.
    unused = [
        name
        for name, value in leaves
        if not _is_below(name, ("scheduler", "distributed", *known.HINTS))
        and _is_unused(name, value)
    ]
    warn_of(unused)
    prefixes = tuple(f"{name}." for name in given)
    for name in [name for name in assigned if name.startswith(prefixes)]:
        del assigned[name]
    assigned.update(given)
    _tell_engine()
    return given


def temporary_directory() -> str | None:
    """Return the directory for spilled chunks that the settings name, after creating it."""
    if not (path := get("temporary-directory")):
        return None
    directory = os.path.abspath(os.path.expanduser(str(path)))
    with contextlib.suppress(OSError):  # a compute that has to spill reports it
        os.makedirs(directory, exist_ok=True)
    return directory


def _is_below(name: str, prefixes: Iterable[str]) -> bool:
    return any(f"{name}.".startswith(f"{prefix}.") for prefix in prefixes)


def is_scheduler(value: Any) -> bool:
    names = (*known.SYNCHRONOUS, *known.THREADED, *known.PROCESSES, *known.DISTRIBUTED)
    return str(value).lower() in names


def _is_unused(name: str, value: Any) -> bool:
    """Whether a setting of Dask asks for something that does not happen."""
    if not _is_below(name, known.SECTIONS) or _is_below(name, known.INTERNAL):
        return False
    if value is None or (isinstance(value, list) and not value) or _is_below(name, known.HONOURED):
        return False
    if name == "scheduler":
        return not is_scheduler(value)
    return not isinstance(value, str | int | float) or value != known.DEFAULTS.get(name)


def _leaves(tree: Mapping[Any, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in tree.items():
        # Dask does not split a dotted key of a file, so such a key names no setting.
        first, dot, rest = plain(str(key)).partition(".")
        name = prefix + first + (f"{dot}{rest} (as a single key)" if dot else "")
        if isinstance(value, dict):
            yield from _leaves(value, f"{name}.")
        else:
            yield name, value


def _is_new(text: str) -> bool:
    import zlib

    mark = f"{zlib.crc32(text.encode(errors='replace')):08x}"
    marks = os.environ.get(WARNED_VARIABLE, "").split()
    if mark not in marks:
        os.environ[WARNED_VARIABLE] = " ".join([*marks, mark])
    return mark not in marks


def warn_once(message: str) -> None:
    if _is_new(message):
        warn(message)


def warn_of(unused: Iterable[str]) -> None:
    if names := [name for name in unused if _is_new(name)]:
        warn(f"these settings of Dask have no effect in Tessera: {', '.join(names)}")


def _warn_of_unused(tree: Mapping[Any, Any]) -> None:
    warn_of(name for name, value in _leaves(tree) if _is_unused(name, value))


def check_cluster() -> None:
    """Warn about the settings of clusters that have no effect, now that one is used."""
    _warn_of_unused({"distributed": get("distributed")})


def flag(key: str, default: bool) -> bool:
    """Return a setting that must be True or False."""
    value = get(key, default)
    if value not in (True, False):
        raise ValueError(f"the setting {key} must be True or False, not {value!r}")
    return bool(value)


def resumes_writes() -> bool:
    """Whether writes to Zarr are resumable by default."""
    return flag("array.resume", False)


def persist_waits() -> bool:
    """Whether `persist` returns only when its results exist."""
    return flag("persist.wait", True)
