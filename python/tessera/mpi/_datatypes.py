# SPDX-License-Identifier: Apache-2.0
"""The basic datatypes, each of which is a dtype of NumPy."""

from typing import Any

import numpy as np

from tessera.mpi._errors import Constant


class Datatype(Constant):
    """The type of the elements of a buffer, such as `MPI.DOUBLE`.

    Only the predefined datatypes are supported, so programs do not create instances.

    Parameters
    ----------
    name : str
        The name of the constant in `MPI`.
    dtype : dtype
        The equivalent NumPy dtype.
    """

    def __init__(self, name: str, dtype: Any) -> None:
        super().__init__(name)
        self._dtype: np.dtype[Any] = np.dtype(dtype, align=True)
        fields = self._dtype.names
        self.name = "MPI_" + {"TWOINT": "2INT", "LONG_LONG": "LONG_LONG_INT"}.get(name, name)
        self.lb = 0
        self.extent = self.ub = self._dtype.itemsize
        self.size: int = (
            sum(self._dtype[field].itemsize for field in fields) if fields else self.extent
        )
        self.typechar: str = {"CHAR": "c", "WCHAR": "w"}.get(name, self._dtype.char)
        self.typestr = self._dtype.str[1:]
        self.is_predefined = self.is_named = True

    def Get_size(self) -> int:
        """Return the size of one element without padding.

        Returns
        -------
        int
            The size in bytes.
        """
        return self.size

    def Get_extent(self) -> tuple[int, int]:
        """Return the lower bound and the extent of one element.

        Returns
        -------
        tuple of int
            0, and the size in bytes including padding.
        """
        return self.lb, self.extent

    def Get_name(self) -> str:
        """Return the name of the datatype.

        Returns
        -------
        str
            A name such as "MPI_DOUBLE".
        """
        return self.name

    def Commit(self) -> Datatype:
        """Do nothing, because predefined datatypes are ready to use.

        Returns
        -------
        Datatype
            This datatype.
        """
        return self

    def tocode(self) -> str:
        """Return the character code of the datatype.

        Returns
        -------
        str
            A code such as "d".
        """
        return self.typechar

    @classmethod
    def fromcode(cls, code: str) -> Datatype:
        """Find the datatype for a character code.

        Parameters
        ----------
        code : str
            A NumPy type code, such as "d" or "f8".

        Returns
        -------
        Datatype
            The predefined datatype.
        """
        found = BY_CODE.get(code) or BY_DTYPE.get(_dtype_or_none(code))
        if found is None:
            raise ValueError(f"cannot map {code!r} to an MPI datatype")
        return found


def _dtype_or_none(code: str) -> Any:
    try:
        return np.dtype(code)
    except TypeError:
        return None


# The first name of each list is the datatype of buffers with that code.
_TABLE = {
    "?": ["C_BOOL", "CXX_BOOL"],
    "b": ["SIGNED_CHAR", "CHAR", "CHARACTER", "INT8_T", "INTEGER1", "LOGICAL1"],
    "B": ["UNSIGNED_CHAR", "BYTE", "PACKED", "UINT8_T"],
    "h": ["SHORT", "INT16_T", "INTEGER2", "LOGICAL2"],
    "H": ["UNSIGNED_SHORT", "UINT16_T"],
    "i": ["INT", "INT32_T", "INTEGER", "INTEGER4", "LOGICAL", "LOGICAL4", "WCHAR"],
    "I": ["UNSIGNED", "UINT32_T"],
    "l": ["LONG", "AINT"],
    "L": ["UNSIGNED_LONG"],
    "q": ["LONG_LONG", "INT64_T", "INTEGER8", "LOGICAL8", "OFFSET", "COUNT"],
    "Q": ["UNSIGNED_LONG_LONG", "UINT64_T"],
    "e": ["FLOAT16_T"],
    "f": ["FLOAT", "FLOAT32_T", "REAL", "REAL4"],
    "d": ["DOUBLE", "FLOAT64_T", "DOUBLE_PRECISION", "REAL8"],
    "g": ["LONG_DOUBLE"],
    "F": ["C_COMPLEX", "CXX_FLOAT_COMPLEX", "COMPLEX", "COMPLEX8"],
    "D": ["C_DOUBLE_COMPLEX", "CXX_DOUBLE_COMPLEX", "DOUBLE_COMPLEX", "COMPLEX16"],
    "G": ["C_LONG_DOUBLE_COMPLEX", "CXX_LONG_DOUBLE_COMPLEX"],
    "h,i": ["SHORT_INT"],
    "i,i": ["TWOINT"],
    "l,i": ["LONG_INT"],
    "f,i": ["FLOAT_INT"],
    "d,i": ["DOUBLE_INT"],
    "g,i": ["LONG_DOUBLE_INT"],
}
_ALIASES = {
    "BOOL": "C_BOOL",
    "SINT8_T": "INT8_T",
    "SIGNED_SHORT": "SHORT",
    "SINT16_T": "INT16_T",
    "SIGNED_INT": "INT",
    "SINT32_T": "INT32_T",
    "F_INT": "INTEGER",
    "F_BOOL": "LOGICAL",
    "UNSIGNED_INT": "UNSIGNED",
    "SIGNED_LONG": "LONG",
    "SIGNED_LONG_LONG": "LONG_LONG",
    "SINT64_T": "INT64_T",
    "F_FLOAT": "REAL",
    "F_DOUBLE": "DOUBLE_PRECISION",
    "C_FLOAT_COMPLEX": "C_COMPLEX",
    "F_COMPLEX": "COMPLEX",
    "F_FLOAT_COMPLEX": "COMPLEX",
    "F_DOUBLE_COMPLEX": "DOUBLE_COMPLEX",
    "INT_INT": "TWOINT",
}


BY_NAME = {name: Datatype(name, code) for code, names in _TABLE.items() for name in names}
BY_NAME |= {alias: BY_NAME[name] for alias, name in _ALIASES.items()}
BYTE = BY_NAME["BYTE"]
BY_CODE = {code: BY_NAME[names[0]] for code, names in _TABLE.items() if len(code) == 1}
BY_CODE |= {
    "c": BY_NAME["CHAR"],
    "S": BY_NAME["CHAR"],
    "U": BY_NAME["WCHAR"],
    "w": BY_NAME["WCHAR"],
}
BY_DTYPE: dict[Any, Datatype] = {np.dtype(code): BY_CODE[code] for code in "?bBhHiIqQlLefdgFDG"}
BY_DTYPE |= {np.dtype("S1"): BY_CODE["S"], np.dtype("U1"): BY_CODE["U"]}
