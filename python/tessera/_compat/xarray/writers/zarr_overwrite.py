# SPDX-License-Identifier: Apache-2.0
"""xarray's `to_zarr(mode="w")` over a group that has contents.

xarray writes a new dataset to a stage, which then replaces the contents. With `compute=False`, other
programs may go on to fill regions of the store, so the definition must be there when the call
returns. The old contents then wait in the stage. A compute of the result puts them back, fills the
new variables in the stage, and commits again. They are removed when the result is dropped, or when
another write builds on the definition; a compute then fills the variables in place.
"""

import atexit
import contextlib
import inspect
import os
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from importlib import import_module
from typing import Any

from tessera._compat.xarray.writers.dataset_write import current
from tessera._compat.xarray.writers.zarr_folders import folder_in_store
from tessera._compat.xarray.writers.zarr_write import ZarrDatasetWrite
from tessera._runtime import settings
from tessera._util import scoped
from tessera.array._base.records import objects_in
from tessera.array._ops.io.replacing.replacement import DEFINED, STAGE, Replacement, settle
from tessera.array._ops.io.replacing.sites import Site, site_in_any_store
from tessera.array._ops.io.unfinished import Unfinished

RESUMABLE = "resumable"  # the name of the stage in which a later run finds the chunks of this one
DROP_SECONDS_MAX = 2  # after which the removal of old contents goes on in the background


def _occupied_site(given: Mapping[str, Any]) -> Site | None:
    """Return the site of the group, if there is anything to lose and the store can have a stage."""
    if (found := folder_in_store(given)) is None:
        return None
    if (site := site_in_any_store(*found)) is None or not site.objects.names(""):
        return None
    root = getattr(site.store, "root", None)
    if (
        site.path
        and isinstance(root, os.PathLike)
        and os.path.islink(link := f"{root}/{site.path}")
    ):
        raise OSError(f"to_zarr: cannot replace the group {link}, which is a symbolic link")
    return site


def _drop_old_contents(replacement: Replacement, process: int) -> None:
    """The garbage collector may have interrupted any thread, with a lock that the requests need."""
    if os.getpid() == process:
        (thread := threading.Thread(target=replacement.clean_up, daemon=False)).start()
        thread.join(DROP_SECONDS_MAX)


def _drop_at_exit(finalizer: weakref.finalize[Any, Any]) -> None:
    if (pending := finalizer.detach()) is not None:
        replacement, process = pending[2]
        if os.getpid() == process:
            replacement.clean_up()


class ZarrOverwrite(ZarrDatasetWrite):
    """A call with the mode "w". Without old contents, it is an ordinary write."""

    _site: Site  # of a group that has old contents
    _defined: set[str]  # the keys that a deferred call has left there
    _was_staged = False  # the targets of a deferred call were made in the stage
    _replacement: Replacement | None = None  # of a deferred call, until it is committed for good
    _is_taken_back = False  # the old contents are in place again
    _is_spent = False  # an exchange has failed, so it is not known what the stage has
    _fills_stage = False  # the targets of the next compute are in the stage

    def _call(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        if (site := _occupied_site(given)) is None:
            return super()._call(writer, given)
        settle(site, builds_on_it=False)
        self._site = site
        if settings.resumes_writes():
            return self._call_resumably(writer, given)
        replacement = Replacement.unique(site, DEFINED if self.is_deferred else STAGE)
        with replacement.staging() as stage:
            made = super()._call(writer, self._in_stage(given, store=stage, storage_options=None))
            self._note_consolidation(given, replacement)
            (replacement.commit_for_now if self._is_carried else replacement.commit)()
        if not self.is_deferred:
            return self._opened(given)
        if not self._is_carried:
            # The tasks of another library keep their targets, so these are defined again in place.
            return super()._call(writer, given) if self._has_lazy_variables else made
        self._replacement, self._was_staged = replacement, True
        self._defined = site.content_keys()
        self._move_records()
        finalizer = weakref.finalize(self, _drop_old_contents, replacement, os.getpid())
        # zarr-python stops its event loop at the exit, in a handler that runs after this one.
        atexit.register(_drop_at_exit, finalizer)
        return made

    def _call_resumably(self, writer: Callable[..., Any], given: dict[str, Any]) -> Any:
        from tessera._compat.xarray.resume.call import Call

        signature = inspect.signature(writer)
        call = Call(writer, signature.bind(**given))
        if not call.starts_again():
            return super()._call(writer, given)
        replacement = Replacement(self._site, RESUMABLE)
        staged = self._in_stage(given, store=f"{call.location}/{replacement.folder}")
        is_continued = replacement.has_claim()
        if not is_continued or Call(writer, signature.bind(**staged)).starts_again():
            replacement.discard()
        replacement.begin()
        super()._call(writer, staged)
        self._note_consolidation(given, replacement)
        replacement.commit()
        if not self.is_deferred:
            return self._opened(given)
        with self._ending():  # the engine's deferred writes keep their addresses
            self.resumable = call
            return call.deferred_writes()

    def _in_stage(self, given: dict[str, Any], **place: Any) -> dict[str, Any]:
        """Return the arguments with which the stage is the root of the store."""
        return given | place | ({"group": None, "consolidated": False} if self._site.path else {})

    def _note_consolidation(self, given: Mapping[str, Any], replacement: Replacement) -> None:
        """Let the commit of a group below the root update the metadata there, as xarray would."""
        store, path = self._site.store, self._site.path
        can_consolidate = getattr(store, "supports_consolidated_metadata", True)
        if not path or given.get("consolidated") is False or not can_consolidate:
            return
        version = 2 if self._site.objects.get(f"{replacement.folder}/.zgroup") else 3
        replacement.consolidated_format = version
        # This creates the groups above it that are missing.
        import_module("zarr").open_group(
            store,
            path=path.rpartition("/")[0],
            mode="a",
            zarr_format=version,
            use_consolidated=False,
        )

    def _opened(self, given: Mapping[str, Any]) -> Any:
        """Return xarray's result for the group in its final place."""
        opener = import_module("xarray.backends").ZarrStore.open_group
        with scoped.variable(current, None):
            site = self._site
            return opener(site.store, "r+", site.path or None, zarr_format=given.get("zarr_format"))

    def _final_path(self, staged: str) -> str:
        return f"{self._site.path}/{staged}".strip("/")

    def _move_records(self) -> None:
        """Prepare the records for filling the variables in place."""
        store, paths = self._site.store, {self._final_path(x): x for x in self._boxes}
        self._records = {
            path: Unfinished(objects, self._boxes[staged])
            for path, staged in paths.items()
            if (objects := objects_in(store, path)) is not None
        }

    def _in_final_place(self, target: Any) -> Any:
        old = target._async_array
        place = type(old.store_path)(self._site.store, self._final_path(target.path))
        return type(target)(type(old)(old.metadata, place, old.config))

    def _has_old_contents(self) -> bool:
        """Another write that has added to the definition relies on its staying in place."""
        replacement = self._replacement
        if replacement is None or self._is_taken_back:
            return self._is_taken_back
        if self._site.content_keys() != self._defined:
            replacement.discard()
        return replacement.has_claim()

    def placed(self, targets: Sequence[Any]) -> Sequence[Any]:
        if not self._was_staged:
            return targets
        self._fills_stage = self._has_old_contents()
        return targets if self._fills_stage else list(map(self._in_final_place, targets))

    @contextlib.contextmanager
    def _exchanging(self) -> Iterator[None]:
        self._is_spent = True
        yield
        self._is_spent = False

    def begin(self) -> None:
        if self._is_spent:
            raise OSError(
                f"to_zarr: an earlier compute has failed to replace {self._site.objects.root}; "
                "call to_zarr again"
            )
        if self._replacement is None or not (self._fills_stage or self._has_old_contents()):
            super().begin()
        elif not self._is_taken_back:
            with self._exchanging():
                self._replacement.take_back()
            self._is_taken_back = True

    def commit(self) -> None:
        if self._replacement is None or not self._is_taken_back:
            super().commit()
            return
        with self._exchanging():
            self._replacement.commit()
        self._replacement, self._is_taken_back, self._fills_stage = None, False, False
