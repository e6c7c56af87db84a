# SPDX-License-Identifier: Apache-2.0
"""The exception that ends an attempt to translate a function."""

from __future__ import annotations


class Declined(BaseException):
    """The function stays in Python. `reason` continues a sentence whose subject is a line of it.

    `first_reason` stays as it was raised, while `reason` comes to name the call that the user wrote.
    This is no `Exception`, so that the handlers in NumPy's code and in ours let it pass.
    """

    def __init__(self, reason: str, path: str = "", line: int = 0) -> None:
        super().__init__(reason)
        self.reason = self.first_reason = reason
        self.path, self.line = path, line

    def __str__(self) -> str:
        return f"{self.path}:{self.line} {self.reason}" if self.path else f"it {self.reason}"


class Widened(Declined):
    """Whatever the elements are, the result with this number has a wider dtype than is declared."""

    def __init__(self, number: int, dtype: object, declared: object) -> None:
        super().__init__(f"returns {dtype} where {declared} is declared")
        self.number, self.dtype = number, dtype


def require(condition: object, reason: str) -> None:
    """Decline unless `condition` is true."""
    if not condition:
        raise Declined(reason)
