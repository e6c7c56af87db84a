# SPDX-License-Identifier: Apache-2.0
"""One resumable call of xarray's `to_zarr`.

xarray first defines the variables and writes those in memory. The lazy ones then become resumable
writes of regions, of which the engine keeps track. To continue an interrupted call, the documents of
its variables are put back as they were before it. xarray then repeats its own steps with the same
results, and without emptying the store. A call that has finished is skipped.
"""

import contextlib
import inspect
import warnings
from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any

from tessera._compat.patches import Function
from tessera._compat.xarray.resume import stored_variables
from tessera._compat.xarray.resume.buckets import objects_at
from tessera._compat.xarray.resume.stored_variables import (
    GROUP_DOCUMENTS,
    OVERWRITER,
    VOLATILE,
    StoredVariable,
    lasting,
)
from tessera._graph.collections import ARRAYS
from tessera._graph.compute import compute
from tessera._graph.delayed import Delayed
from tessera._graph.scheduling import OPTIONS
from tessera._graph.sources import Sources
from tessera._runtime.read_logs import ReadLog
from tessera._serialize.identity import combined_key
from tessera._util.warnings import warn, warn_unknown
from tessera.array._base.records import FINISHED, UNFINISHED, Record
from tessera.array._ops.io import zarr_region
from tessera.array._ops.io.entry import is_lacking
from tessera.array._ops.io.files import is_url, native_text
from tessera.array._ops.io.fingerprints import Fingerprints, UnidentifiedError
from tessera.array._ops.io.store import store
from tessera.array._ops.io.zarr import to_zarr
from tessera.array._ops.io.zarr_write import joined

# These say where and when to write, and not what.
UNHASHED = ("store", "storage_options", "chunkmanager_store_kwargs", "synchronizer", "mode")

_appends: set[tuple[str, str]] = set()  # that this process has made or skipped, since any failure
_changed: set[str] = set()  # the groups that it has written into, since any failure
_replayed: dict[str, set[str]] = {}  # the calls that it has skipped since the creation of a group


def _nodes_of(data: Any, inherits: bool) -> Iterator[tuple[str, Any]]:
    """Yield the datasets that are written, each with the prefix of its keys."""
    if not hasattr(type(data), "subtree"):
        yield "", data
        return
    for node in data.subtree:
        prefix = "" if node is data else f"{node.relative_to(data)}/"
        yield prefix, node.to_dataset(inherit=inherits or node is data)


def _contents(variable: Any) -> tuple[Any, ...]:
    if variable.chunks is not None and not isinstance(variable.data, ARRAYS):
        raise UnidentifiedError("a variable has chunks, but is not an array of Tessera")
    return variable.dims, lasting(variable.attrs), variable.encoding, variable.data


def _nothing(*results: Any) -> None:
    return None


class Call:
    """A call of xarray's writer `usual`, with what earlier runs have left of it."""

    def __init__(self, usual: Function, arguments: inspect.BoundArguments) -> None:
        arguments.apply_defaults()
        self._usual, self._given = usual, dict(arguments.arguments)
        given, data = self._given, arguments.args[0]
        self._options = given.get("storage_options")
        location = native_text(given["store"], self._options)
        is_zip = str(location).endswith(".zip")
        if not location or is_zip or given.get("chunk_store") or location.startswith("http"):
            raise UnidentifiedError("its store is neither a directory nor the URL of a bucket")
        self._root = location
        self._group = joined(location, given["group"] or "")
        self._objects = objects_at(self._group, self._options)
        self._appends = given.get("append_dim") is not None
        self._is_region = given.get("region") is not None
        if self._appends:
            default = "a"
        elif self._is_region:
            default = "r+"
        else:
            default = "w-"
        self._mode, self._is_deferred = given["mode"] or default, not given["compute"]
        if self._is_deferred and self._mode in ("a", "a-") and not self._is_region:
            raise UnidentifiedError(f"it has compute=False and the mode {self._mode!r}")
        nodes = dict(_nodes_of(data, given.get("write_inherited_coords", False)))
        self._variables = {
            f"{prefix}{name}": variable
            for prefix, node in nodes.items()
            for name, variable in node.variables.items()
        }
        self._nodes, self._fingerprints = nodes, Fingerprints()
        self._log: ReadLog | None = None
        self._identify(nodes)
        self._before: dict[str, str] = {}  # the documents of its variables before the first run
        self._needs_record = self._has_stored = False

    def _identify(self, nodes: Mapping[str, Any]) -> None:
        """Find the fingerprint, and the names of the records. Rival calls have the same names."""
        given, fingerprints = self._given, self._fingerprints
        lazy = [x.data for x in self._variables.values() if isinstance(x._data, ARRAYS)]
        if any(Sources(lazy).include_path(joined(self._group, key)) for key in self._variables):
            raise UnidentifiedError("it reads a variable that it writes")
        settings = [item for item in list(given.items())[1:] if item[0] not in UNHASHED]
        groups = [
            (key, lasting(node.attrs), sorted(map(str, node.coords))) for key, node in nodes.items()
        ]
        variables = sorted((key, _contents(x)) for key, x in self._variables.items())
        kind = "w" if self._mode in ("w", "w-") else self._mode
        self._id = fingerprints.of((kind, settings, groups, variables))
        first = min(self._variables, default=None)
        # The engine checks each variable of a region or of a deferred call, even if that is finished.
        if first and fingerprints.has_functions and not (self._is_region or self._is_deferred):
            self._log = ReadLog(self._group, joined(self._group, first), self._id)
            self._id = combined_key(self._id, self._log.generation)
        indexes = [(name, node[name].values) for node in nodes.values() for name in node.xindexes]
        place = fingerprints.of((given["region"], indexes))[:16] if self._is_region else "dataset"
        self._unfinished = f"{UNFINISHED}/{place}.json"
        name = self._id if self._appends else combined_key(kind, *sorted(self._variables))
        self._finished = first and f"{first}/{FINISHED}/dataset-{name[:16]}.json"

    def _refuse(self) -> ValueError:
        if self._mode in ("w", "w-"):
            remedy = "write it with mode='w' and without resuming"
        else:
            remedy = (
                f"delete the folders {UNFINISHED} of {self._group} and of its variables, which keeps "
                "the data that has been written"
            )
        change = f" ({self._log.change})" if self._log and self._log.change else ""
        return ValueError(
            f"to_zarr: cannot resume the unfinished write of {self._group}, because the dataset, a "
            "source, an argument, the store or the release of Tessera has changed since it began"
            f"{change}. Nothing was changed. To start again, {remedy}"
        )

    def _documents(self) -> dict[str, str]:
        return stored_variables.documents_of(self._objects, self._variables)

    def _finished_record(self) -> Record | None:
        """A region is always written again, and the engine then finds what is done."""
        record = self._finished and not self._is_region and self._objects.record(self._finished)
        return record if record and record.get("id") == self._id else None

    def _has_appended(self, record: Record) -> bool:
        if not stored_variables.has_appended(self._objects, record):
            return False
        if stored_variables.is_append_changed(self._objects, str(self._finished), record):
            raise ValueError(
                f"to_zarr: cannot resume the append to {self._group}, because an earlier run has "
                "finished it and its elements have changed since. Nothing was changed. Write them "
                "as a region, or append without resuming"
            )
        return True

    def _has_result(self, record: Record) -> bool:
        """Whether the store still has what an earlier run of this call has written."""
        if {key.rpartition("/")[0] for key in self._documents()} != self._variables.keys():
            return False
        if self._appends:
            return self._has_appended(record)
        # A process that writes into a group and then overwrites it is not repeating an earlier run.
        if self._mode == "w" and self._group in _changed:
            return False
        return stored_variables.has_result(self._objects, str(self._finished), record)

    def _put_finished(self, key: str) -> None:
        stored = [StoredVariable(self._objects, name) for name in sorted(self._variables)]
        if self._appends:  # listing all chunks of an archive would cost more than the append
            shapes = {x.name: x.shape for x in stored}
            earlier = {name: stored_variables.shape_in(self._before, name) for name in shapes}
            self._objects.put_record(key, self._id, shapes=shapes, earlier_shapes=earlier)
            return
        self._objects.put_record(
            key,
            self._id,
            is_deferred=self._is_deferred,
            metadata=stored_variables.digest_of_metadata(self._objects, self._variables),
            variables={x.name: x.summary() for x in stored},
        )

    def _roll_back_failed_append(self) -> None:
        record = self._objects.record(self._unfinished)
        lazy = [name for name, x in self._variables.items() if x.chunks is not None]
        if record is None or record.get("id") == self._id:
            return
        if stored_variables.may_roll_back(self._objects, record, lazy):
            self._objects.lock(self._unfinished)
            warn(f"to_zarr: rolling back an interrupted append of other data to {self._group}")
            stored_variables.roll_back(self._objects, record)
            self._objects.remove(self._unfinished)

    def _mark_overwritten(self) -> None:
        """Let the finished calls that wrote these variables see that they no longer hold."""
        mark = b"region" if self._is_region else self._id.encode()
        existing = {key.rpartition("/")[0] for key in self._documents()}
        for prefix, node in self._nodes.items():
            names = node.variables if self._is_region else node.data_vars
            for name in existing & {f"{prefix}{x}" for x in names if x not in node.xindexes}:
                if self._objects.get(key := f"{name}/{OVERWRITER}") != mark:
                    self._objects.put(key, mark)

    def _own_record(self) -> Record | None:
        """Return the record of an interrupted run, or raise if another write is unfinished."""
        records = self._objects.records(UNFINISHED)
        own = records.pop(self._unfinished, None)
        rivals = list(records.values())
        if self._is_region:
            rivals = [x for x in rivals if x.get("is_new")]
        elif own is None and self._mode == "w":  # the variables of a deferred write
            folders = (f"{name}/{UNFINISHED}" for name in self._variables)
            rivals += [x for folder in folders for x in self._objects.records(folder).values()]
        if any(x.get("resumable") for x in rivals) or (own and own.get("id") != self._id):
            raise self._refuse()
        return own

    def _restore(self, before: Mapping[str, str]) -> None:
        now = self._documents()
        for key in now.keys() - before.keys():
            self._objects.remove(key)
        for key in before:
            if key.rpartition("/")[0] in self._variables and now.get(key) != before[key]:
                self._objects.put(key, before[key].encode())

    def _remove_temporary_files(self) -> None:
        """zarr-python may have been killed while it wrote a document."""
        for folder in [] if is_url(self._group) else ["", *self._variables]:
            for name in self._objects.names(folder):
                if name.endswith(".partial") and name.startswith(("zarr.", ".z")):
                    self._objects.remove(f"{folder}/{name}")

    def _write(self, **changes: Any) -> Any:
        data, *rest = (self._given | changes).items()
        return self._usual(data[1], **dict(rest))

    def _skip(self) -> Any:
        """Return what xarray would return, without writing any chunk."""
        warn(f"to_zarr: skipping the write to {self._group}, which an earlier run has finished")
        if self._log is not None:
            self._log.note_reuse()
        self._update_history()
        return self.deferred_writes() if self._is_deferred else self._opened()

    def deferred_writes(self) -> Any:
        """Return the writes of the lazy variables, as xarray encodes them, into a defined store."""
        scratch = import_module("zarr.storage").MemoryStore()
        return self._write(store=scratch, storage_options=None)

    def _update_history(self) -> None:
        """Write the attributes that do not count for the fingerprint, if they are new."""
        given = [
            (key.rstrip("/"), name, x.attrs[name])
            for key, x in (self._nodes | self._variables).items()
            for name in VOLATILE
            if name in x.attrs
        ]
        if not given or self._mode == "r+":  # in which xarray does not write attributes
            return
        group, has_changed = self._opened().zarr_group, False
        encode = import_module("xarray.backends.zarr").encode_zarr_attr_value
        for path, name, value in given:
            attributes = (group[path] if path else group).attrs
            if attributes.get(name) != encode(value):
                attributes[name], has_changed = encode(value), True
        if has_changed and self._given.get("consolidated") is not False:
            import_module("zarr").consolidate_metadata(group.store)

    def _opened(self) -> Any:
        return import_module("xarray.backends").ZarrStore.open_group(
            self._given["store"],
            mode="r+",
            group=self._given["group"],
            storage_options=self._options,
            consolidated=False,
        )

    def _note_append(self, is_finished: bool) -> None:
        if is_finished and (self._group, self._id) in _appends:
            raise ValueError(
                f"to_zarr: this process has already appended the same dataset to {self._group}, and "
                "a resumable append is applied only once; to repeat it, append without resuming"
            )
        _appends.add((self._group, self._id))

    def _check_replay(self) -> None:
        """Refuse to append after data of an earlier run that this one has not written."""
        if (skipped := _replayed.get(self._group)) is None:
            return
        folders = (f"{name}/{FINISHED}" for name in self._variables)
        records = (x for folder in folders for x in self._objects.records(folder).values())
        if any(x.get("mode") == "dataset" and x.get("id") not in skipped for x in records):
            raise ValueError(
                f"to_zarr: cannot append to {self._group}, because an earlier run has written other "
                "data after the writes that this one has skipped. Nothing was changed. To start "
                "again, write it with mode='w' and without resuming"
            )

    def _begin(self) -> Any:
        if self._appends:
            self._check_replay()
        if not self._is_region:
            _replayed.pop(self._group, None)
        is_new = self._mode in ("w", "w-")
        self._before = {} if is_new or self._is_region else self._documents()
        if self._appends and self._before:
            self._before |= self._objects.texts(GROUP_DOCUMENTS)
        elif not is_new:
            self._mark_overwritten()
        self._needs_record = True
        try:
            return self._write()
        except Exception:
            # xarray has refused the call, so a corrected one must not be taken for a rival.
            if not self._needs_record and not self._has_stored:
                self._objects.remove(self._unfinished)
            raise

    def _continue(self, record: Record) -> Any:
        self._objects.lock(self._unfinished)
        if self._is_region:
            return self._write()
        if "appended" in record and not stored_variables.is_as_append_left_it(
            self._objects, record
        ):
            raise self._refuse()
        _replayed.pop(self._group, None)
        self._before = record["documents"]
        self._restore(self._before)
        self._remove_temporary_files()
        return self._write(mode="a" if self._mode in ("w", "w-") else self._mode)

    @property
    def location(self) -> str:
        """The path or the URL of the group."""
        return self._group

    def starts_again(self) -> bool:
        """Whether an overwrite has to replace the group, which has no part of its result."""
        finished = self._finished_record()
        if finished is not None and self._has_result(finished):
            return False
        if finished is None and self._own_record() is not None:
            return False
        try:  # the writes that have followed it go too, unless they run
            for key in self._objects.records(UNFINISHED):
                self._objects.lock(key)
        finally:
            self._objects.unlock()
        _changed.discard(self._group)
        _replayed.pop(self._group, None)
        return True

    def _perform(self, is_outdated: bool) -> Any:
        if self._appends:
            self._roll_back_failed_append()
        record = self._own_record()
        if is_outdated and self._mode != "w-":
            self._objects.remove(str(self._finished))
        return self._begin() if record is None else self._continue(record)

    def _run(self) -> Any:
        if self._is_region and self._is_deferred:
            self._mark_overwritten()
            return self._write()
        finished = self._finished_record()
        is_finished = finished is not None and self._has_result(finished)
        if self._mode in ("w", "w-"):
            _changed.discard(self._group)
        else:
            _changed.add(self._group)
        if self._appends:
            self._note_append(is_finished)
        if is_finished:
            if (self._objects.record(self._unfinished) or {}).get("id") == self._id:
                self._objects.remove(self._unfinished)
            if self._mode in ("w", "w-"):
                _replayed[self._group] = set()
            _replayed.get(self._group, set()).add(self._id)
            return self._skip()
        made = self._perform(is_outdated=finished is not None)
        if self._finished and not self._is_region:
            self._put_finished(self._finished)
        self._objects.remove(self._unfinished)
        return made

    def run(self) -> Any:
        """Make the call, or what remains of it."""
        try:
            with warnings.catch_warnings():
                # zarr-python notices the records, and the folders of variables without documents.
                warnings.filterwarnings("ignore", "Object at .* is not recognized as a component")
                return self._run()
        except BaseException:
            _appends.clear()
            _changed.clear()
            raise
        finally:
            self._objects.unlock()

    def note_group(self) -> None:
        """Record that the first run begins, once xarray has opened the group."""
        if not self._needs_record:
            return
        if self._objects.record(self._unfinished) is not None:
            raise OSError(f"to_zarr: another write to {self._group} has just begun")
        fields: Record = {"is_new": self._mode in ("w", "w-"), "documents": self._before}
        if self._appends:
            count = self._nodes[""].sizes.get(self._given["append_dim"], 0)
            fields |= {"appended": count, "variables": sorted(self._variables)}
        self._objects.put_record(self._unfinished, self._id, **fields)
        self._objects.lock(self._unfinished)
        self._needs_record = False

    def _write_of(self, x: Any, target: Any, region: Any) -> Any:
        if zarr_region.can_encode(x, target):
            # Without a fill value, other readers could not tell what a missing chunk holds.
            keeps_fill = target.config.write_empty_chunks or target.fill_value is None
            where = self._root, target.path, self._options, tuple(region or ())
            try:
                return to_zarr(x, *where, False, resume=True, write_empty_chunks=keeps_fill)
            except ValueError as error:
                if not is_lacking(error):
                    raise
        warn(f"to_zarr: {target.path!r} needs zarr-python, so each unfinished run writes all of it")
        if self._is_deferred:
            zarr = import_module("zarr")
            where = self._given["store"]
            target = zarr.open_array(where, path=target.path, storage_options=self._options)
        return store(x, target, lock=False, regions=region, compute=False)

    @contextlib.contextmanager
    def _logging_reads(self) -> Iterator[None]:
        if self._log is None:
            yield
            return
        with self._log.recording(self._fingerprints.texts, self._fingerprints.doubts):
            self._log.note_beginning()
            yield
        self._log.merge()

    def store(self, writer: Any, options: Mapping[str, Any]) -> Any:
        """Write the lazy variables that xarray has collected, or return that as a delayed value."""
        warn_unknown("to_zarr", options, OPTIONS)
        self._has_stored = True
        # xarray's order differs between processes, and the plan must not.
        parts = zip(writer.sources, writer.targets, writer.regions, strict=True)
        writes = [self._write_of(*part) for part in sorted(parts, key=lambda part: part[1].path)]
        writer.sources, writer.targets, writer.regions = [], [], []
        if self._is_deferred:
            return Delayed(_nothing, *writes)
        with self._logging_reads():
            compute(*writes, **{name: options[name] for name in options.keys() & set(OPTIONS)})
        return None
