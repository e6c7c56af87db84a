# SPDX-License-Identifier: Apache-2.0
"""The exception that ends an attempt to translate a function, and the line that it blames."""

import enum
import sys
from types import FunctionType

from tessera._util.libraries import is_library_function


class Author(enum.IntEnum):
    """Who wrote a function, in the order of a user's interest in its lines."""

    PLATFORM = 0  # Python, NumPy, SciPy or Tessera
    LIBRARY = 1
    USER = 2


def _author_of(function: FunctionType) -> Author:
    package = str(function.__globals__.get("__name__")).partition(".")[0]
    if package in ("numpy", "scipy", "tessera") or package in sys.stdlib_module_names:
        return Author.PLATFORM
    return Author.LIBRARY if is_library_function(function) else Author.USER


class Location:
    """The innermost line of the most interesting author that an exception has passed."""

    def __init__(self) -> None:
        self.author, self._subject = Author.PLATFORM, "it"
        self.callee = ""  # that this line calls
        self._last_callee = ""
        self.has_passed_line = False

    def leave_line(self, function: FunctionType, line: int) -> None:
        self.has_passed_line = True
        if (author := _author_of(function)) > self.author:
            self.author, self.callee = author, self._last_callee
            self._subject = f"{function.__code__.co_filename}:{line}"

    def leave_call(self, name: str) -> None:
        self._last_callee = name
        if self.author is Author.PLATFORM:
            self.callee = name

    def __str__(self) -> str:
        return f"{self._subject} calls {self.callee}, which" if self.callee else self._subject


class Declined(BaseException):
    """The function stays in Python. `reason` continues a sentence whose subject is the location.

    This is no `Exception`, so that the handlers in NumPy's code and in ours let it pass.
    """

    def __init__(self, reason: str, location: Location | None = None) -> None:
        super().__init__(reason)
        self.reason, self.location = reason, location or Location()

    def __str__(self) -> str:
        if not self.location.callee or self.location.author is not Author.USER:
            return f"{self.location} {self.reason}"
        obstacle = self.reason.partition("; ")[0]  # the advice would be about the library's code
        return f"{self.location} {obstacle}; move that call to a function of its own"


class TooCostly(Declined):
    """The function may be translatable, but that would not pay (budget.py)."""

    def __str__(self) -> str:
        return f'{self.reason}; to translate it anyway, set optimization.translate to "always"'


class Widened(Declined):
    """Whatever the elements are, the result with this number has a wider dtype than is declared."""

    def __init__(self, number: int, dtype: object, declared: object) -> None:
        super().__init__(f"returns {dtype} where {declared} is declared")
        self.number, self.dtype = number, dtype


def require(condition: object, reason: str) -> None:
    """Decline unless `condition` is true."""
    if not condition:
        raise Declined(reason)
