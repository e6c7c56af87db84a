# SPDX-License-Identifier: Apache-2.0
"""The methods of a communicator that report its fixed properties."""

from tessera.mpi import _constants
from tessera.mpi._errors import Constant, unsupported
from tessera.mpi._point import TAG_MAX
from tessera.mpi._world import WORLD

ERRORS_RETURN = Constant("ERRORS_RETURN")


class Attributes:
    name: str
    topology: int

    def Get_name(self) -> str:
        """Return the name of the communicator.

        Returns
        -------
        str
            The name, which is empty for a new communicator.
        """
        return self.name

    def Set_name(self, name: str) -> None:
        """Set the name of the communicator in this process.

        Parameters
        ----------
        name : str
            The name.
        """
        self.name = name

    def Get_attr(self, keyval: int) -> int | None:
        """Look up a predefined attribute.

        Parameters
        ----------
        keyval : int
            `TAG_UB`, `UNIVERSE_SIZE`, `APPNUM` or `WTIME_IS_GLOBAL`.

        Returns
        -------
        int or None
            The value, or None for any other key.
        """
        known = {
            _constants.TAG_UB: TAG_MAX,
            _constants.UNIVERSE_SIZE: WORLD.size,
            _constants.APPNUM: 0,
            _constants.WTIME_IS_GLOBAL: 0,
        }
        return known.get(keyval)

    def Get_errhandler(self) -> Constant:
        """Return the error handler.

        Returns
        -------
        object
            Always `ERRORS_RETURN`: errors are raised as exceptions.
        """
        return ERRORS_RETURN

    def Set_errhandler(self, errhandler: Constant) -> None:
        """Set the error handler.

        Parameters
        ----------
        errhandler : object
            It must be `ERRORS_RETURN`. Other handlers are not supported.
        """
        if errhandler is not ERRORS_RETURN:
            raise unsupported("error handlers other than ERRORS_RETURN")

    def Is_inter(self) -> bool:
        """Return whether this is an intercommunicator.

        Returns
        -------
        bool
            Always False.
        """
        return False

    def Is_intra(self) -> bool:
        """Return whether this is an intracommunicator.

        Returns
        -------
        bool
            Always True.
        """
        return True

    def Get_topology(self) -> int:
        """Return the kind of topology.

        Returns
        -------
        int
            `CART` for a Cartesian communicator, and otherwise `UNDEFINED`.
        """
        return self.topology
