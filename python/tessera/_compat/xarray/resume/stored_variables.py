# SPDX-License-Identifier: Apache-2.0
"""Compares the variables in a store with the records of xarray's resumable writes."""

import itertools
import json
import math
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera._serialize.identity import digest
from tessera.array._base.records import FINISHED, UNFINISHED, Facts, Objects, Record

DOCUMENTS = ("zarr.json", ".zarray", ".zattrs")
GROUP_DOCUMENTS = ("zarr.json", ".zattrs", ".zmetadata")
OVERWRITER = f"{FINISHED}/.overwriter"  # names the last call that has written into a variable
# These attributes of the conventions CF and ACDD usually have the time of the run.
VOLATILE = ("history", "date_created", "date_issued", "date_metadata_modified", "date_modified")
CHUNK_KEY = re.compile(r"(c|\d+)([./]\d+)*")


def lasting(attributes: Mapping[Any, Any]) -> dict[Any, Any]:
    """Return the attributes that two runs of one write must agree on."""
    return {name: value for name, value in attributes.items() if name not in VOLATILE}


def documents_of(objects: Objects, variables: Iterable[str]) -> dict[str, str]:
    keys = (f"{name}/{document}" for name in variables for document in DOCUMENTS)
    return objects.texts(keys)


def _metadata(documents: Mapping[str, str], name: str) -> dict[str, Any]:
    text = documents.get(f"{name}/zarr.json") or documents.get(f"{name}/.zarray") or "{}"
    return dict(json.loads(text))


def shape_in(documents: Mapping[str, str], name: str) -> list[int]:
    return list(_metadata(documents, name).get("shape", []))


def digest_of_metadata(objects: Objects, variables: Iterable[str]) -> str:
    """Return a digest of the documents of the group and of some variables."""
    texts = objects.texts(DOCUMENTS) | documents_of(objects, variables)
    documents = {key: lasting(json.loads(text)) for key, text in texts.items()}
    for document in documents.values():
        document.pop("consolidated_metadata", None)
        if isinstance(document.get("attributes"), dict):
            document["attributes"] = lasting(document["attributes"])
    return digest(json.dumps(documents, sort_keys=True).encode())


class StoredVariable:
    """A variable as the store has it now."""

    def __init__(self, objects: Objects, name: str) -> None:
        self._objects, self.name = objects, name
        self._metadata = _metadata(documents_of(objects, [name]), name)
        self.shape: list[int] = self._metadata.get("shape", [])

    @cached_property
    def chunks(self) -> dict[str, Facts]:
        return {k: x for k, x in self._objects.survey(self.name).items() if CHUNK_KEY.fullmatch(k)}

    @property
    def _chunk_shape(self) -> Sequence[int]:
        """The shape of a stored object. It is empty for a rectilinear grid."""
        grid = self._metadata.get("chunk_grid", {}).get("configuration", {})
        return list(self._metadata.get("chunks") or grid.get("chunk_shape", ()))

    def _key_of(self, position: Sequence[int]) -> str:
        encoding = self._metadata.get("chunk_key_encoding", {})
        prefix = ["c"] if encoding.get("name") == "default" else []
        default = "/" if prefix else self._metadata.get("dimension_separator") or "."
        separator: str = encoding.get("configuration", {}).get("separator", default)
        return separator.join([*prefix, *map(str, position)])

    def modified_between(self, before: Sequence[int], after: Sequence[int]) -> int:
        """Return the time of the newest chunk that an append between two shapes has written."""
        if before == after or not self._chunk_shape:
            return 0
        triples = zip(before, after, self._chunk_shape, strict=True)
        axes = (range(0 if x == y else x // size, math.ceil(y / size)) for x, y, size in triples)
        keys = (f"{self.name}/{self._key_of(position)}" for position in itertools.product(*axes))
        return max(map(self._objects.modified_ns, keys), default=0)

    def _spans(self, key: str) -> list[range]:
        """Return the indices that a chunk covers."""
        pairs = zip(map(int, re.findall(r"\d+", key)), self._chunk_shape, strict=False)
        return [range(index * size, (index + 1) * size) for index, size in pairs]

    def keys_beyond(self, shape: Sequence[int]) -> set[str]:
        """Return the chunks that have no element within an earlier shape."""
        return {
            key
            for key in self.chunks
            if any(span.start >= size for span, size in zip(self._spans(key), shape, strict=False))
        }

    def _is_shared(self, key: str, shape: Sequence[int]) -> bool:
        """Whether an append to an earlier shape has had to rewrite a chunk."""
        triples = zip(self._spans(key), shape, self.shape, strict=False)
        return any(then < min(span.stop, now) for span, then, now in triples)

    def _overwriter(self) -> str:
        return (self._objects.get(f"{self.name}/{OVERWRITER}") or b"").decode()

    def has_resumable_writes(self) -> bool:
        """Whether a resumable call or the engine has written into it."""
        folders = (f"{self.name}/{folder}" for folder in (FINISHED, UNFINISHED))
        return any(not x.startswith("dataset-") for y in folders for x in self._objects.names(y))

    def summary(self) -> Record:
        size = sum(facts.size for facts in self.chunks.values())
        fields = {"objects": len(self.chunks), "stored_bytes": size}
        return {"shape": self.shape, "overwriter": self._overwriter(), **fields}

    def is_unchanged(self, then: Record, finished_ns: int, later_ns: float) -> bool:
        """Whether it has the elements of a summary. Other calls have ended by `later_ns`."""
        beyond = self.keys_beyond(then["shape"])
        own = {key: facts for key, facts in self.chunks.items() if key not in beyond}
        newer = {key for key, facts in own.items() if facts.modified_ns > finished_ns}
        if self._overwriter() != then["overwriter"] or self.shape < then["shape"]:
            return False
        if any(own[key].modified_ns > later_ns for key in newer):
            return False
        shared = {key for key in own if self._is_shared(key, then["shape"])}
        if shared:
            return newer <= shared and len(own) >= then["objects"]
        # xarray rewrites coordinates, and the variables that an append does not extend.
        has_size = sum(facts.size for facts in own.values()) == then["stored_bytes"]
        return has_size and not (newer and self.shape != then["shape"])


def _last_call_ns(
    objects: Objects, names: Iterable[str], own_key: str, *, of_regions: bool
) -> float:
    """Return when the last other resumable call has ended. That is never, if it is unfinished."""
    if any(name.endswith(".json") for name in objects.names(UNFINISHED)):
        return float("inf")
    times = [0]
    for folder in (f"{name}/{FINISHED}" for name in {*names, *objects.names("")}):
        for key, facts in objects.survey(folder).items():
            if f"{folder}/{key}" != own_key and (of_regions or key.startswith("dataset-")):
                times.append(facts.modified_ns)
    return max(times)


def has_result(objects: Objects, key: str, record: Record) -> bool:
    """Whether the store still has what the finished call with this record has written."""
    summaries = record["variables"]
    finished_ns = objects.modified_ns(key)
    later_ns = _last_call_ns(objects, summaries, key, of_regions=False)
    if later_ns < finished_ns and digest_of_metadata(objects, summaries) != record["metadata"]:
        return False
    for name, then in summaries.items():
        variable = StoredVariable(objects, name)
        # A deferred call has defined its variables for other resumable writes to fill.
        is_filled = record["is_deferred"] and variable.has_resumable_writes()
        if not is_filled and not variable.is_unchanged(then, finished_ns, later_ns):
            return False
    return True


def has_appended(objects: Objects, record: Record) -> bool:
    """Whether the variables are still as long as a finished append has made them."""
    return all(StoredVariable(objects, x).shape >= shape for x, shape in record["shapes"].items())


def is_append_changed(objects: Objects, key: str, record: Record) -> bool:
    """Whether something other than a resumable call has changed what a finished append has added."""
    finished_ns = objects.modified_ns(key)
    newest_ns = 0
    for name, shape in record["shapes"].items():
        start = record["earlier_shapes"][name] or shape
        newest_ns = max(newest_ns, StoredVariable(objects, name).modified_between(start, shape))
    if newest_ns <= finished_ns:
        return False
    return newest_ns > _last_call_ns(objects, record["shapes"], key, of_regions=True)


def is_as_append_left_it(objects: Objects, record: Record) -> bool:
    """Whether no other writer has resized the variables since an append was interrupted."""
    for name in record["variables"]:
        before = shape_in(record["documents"], name)
        pairs = zip(StoredVariable(objects, name).shape, before, strict=False)
        if any(now - then not in (0, record["appended"]) for now, then in pairs):
            return False
    return True


def may_roll_back(objects: Objects, record: Record, lazy: Collection[str]) -> bool:
    """Whether undoing an interrupted append would lose no data that was completely written."""
    if "appended" not in record or not is_as_append_left_it(objects, record):
        return False
    if any(
        ".." in key.split("/") or not key.strip("/.")
        for key in (*record["variables"], *record["documents"])
    ):
        return False  # the record is damaged
    if any(objects.records(f"{name}/{UNFINISHED}") for name in record["variables"]):
        return True
    shapes = {name: shape_in(record["documents"], name) for name in lazy}
    return not any(StoredVariable(objects, x).keys_beyond(shape) for x, shape in shapes.items())


def roll_back(objects: Objects, record: Record) -> None:
    """Undo an interrupted append. If this is interrupted too, it can be repeated."""
    before = record["documents"]
    for name in record["variables"]:
        variable = StoredVariable(objects, name)
        if metadata := _metadata(before, name):
            for key in variable.keys_beyond(metadata["shape"]):
                objects.remove(f"{name}/{key}")
            for key, unfinished in objects.records(f"{name}/{UNFINISHED}").items():
                if any(x >= y for x, y in zip(unfinished["start"], metadata["shape"], strict=True)):
                    objects.remove_tree(key.removesuffix(".json"))
                    objects.remove(key)
        else:
            objects.remove_tree(name)
    for key, text in before.items():
        objects.put(key, text.encode())
