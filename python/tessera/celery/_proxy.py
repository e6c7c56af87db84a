# SPDX-License-Identifier: Apache-2.0
"""An object that stands for another, which is looked up at each use."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any


class Proxy:
    def __init__(self, find: Callable[[], Any]) -> None:
        vars(self)["_get_current_object"] = find

    def __getattr__(self, name: str) -> Any:
        return getattr(self._get_current_object(), name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._get_current_object(), name, value)

    def __delattr__(self, name: str) -> None:
        delattr(self._get_current_object(), name)

    @property  # type: ignore[misc]
    def __class__(self) -> Any:
        return type(self._get_current_object())

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._get_current_object()(*args, **kwargs)

    def __bool__(self) -> bool:
        return bool(self._get_current_object())

    def __eq__(self, other: object) -> bool:
        return bool(other == self._get_current_object())

    def __hash__(self) -> int:
        return hash(self._get_current_object())

    def __reduce_ex__(self, protocol: Any) -> Any:
        return self._get_current_object().__reduce_ex__(protocol)

    def __repr__(self) -> str:
        return repr(self._get_current_object())
