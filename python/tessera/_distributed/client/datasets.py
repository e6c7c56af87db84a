# SPDX-License-Identifier: Apache-2.0
"""Published datasets: futures and collections that all clients of a cluster can get by name."""

from collections.abc import Iterator, MutableMapping
from typing import Any

from tessera import _core
from tessera._distributed.calls import payloads
from tessera._distributed.calls.inputs import ELEMENTS, PAYLOAD
from tessera._distributed.calls.task_state import Ready, TaskState
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.futures import Future
from tessera._distributed.client.scheduler import NO_DEFAULT, SchedulerCalls
from tessera._runtime import tickets
from tessera._serialize import values
from tessera._serialize.tokens import tokenize


def _place_of(name: Any) -> str:
    return f"tessera.dataset:{tokenize(name)}"


class _Datasets(MutableMapping[Any, Any]):
    def __init__(self, client: Publishing) -> None:
        self._client = client

    def __getitem__(self, name: Any) -> Any:
        return self._client.get_dataset(name)

    def __setitem__(self, name: Any, value: Any) -> None:
        self._client._publish(name, value, False)

    def __delitem__(self, name: Any) -> None:
        self._client._unpublish(name)

    def __iter__(self) -> Iterator[Any]:
        yield from self._client.list_datasets()

    def __len__(self) -> int:
        return len(self._client.list_datasets())


class Publishing(SchedulerCalls):
    """The methods of Client for datasets. A dataset is a published value of the task queue."""

    @property
    def datasets(self) -> MutableMapping[Any, Any]:
        """The published datasets, as a mapping."""
        return _Datasets(self)

    def _check_pickles(self, method: str) -> None:
        if not self._dispatcher.may_pickle():
            raise PermissionError(f"{method}: datasets are pickles, so workers need --allow-pickle")

    def _reference(self, part: Any) -> Any:
        """The dataset has the payloads of its futures, which keep their results on the workers."""
        if type(part) is payloads.Persisted:
            return payloads.kept(self.session, part.array)
        if not isinstance(part, tickets.Promise):
            return None
        task, key = self._dispatcher.task_of(part), getattr(part, "key", None)
        if task.error() is None and task.form in (PAYLOAD, ELEMENTS):
            return key, task.form, task.result
        return key, PAYLOAD, payloads.pack_in_client(task.value(), self.session)

    def _referenced(self, reference: Any, handle: object) -> Any:
        if type(reference) is not tuple:
            return payloads.borrowed(self.session, reference)
        key, form, payload = reference
        future = Future(self.session, TaskState.of(self._dispatcher, form, Ready(payload)))
        future.key, future._task.pack = key, handle
        self._dispatcher.futures.add(future)
        return future

    def _publish(self, name: Any, value: Any, override: bool) -> None:
        self._check_pickles("publish_dataset")
        data, references = payloads.dumps(value, self._reference)
        packed = payloads.pack_in_client(data, self.session)
        with self._changing("datasets") as names:
            if _place_of(name) in names and not override:
                raise KeyError(f"Dataset {name} already exists")
            _core.post(self.session, _place_of(name), (packed, references), True)
            names[_place_of(name)] = name

    def _unpublish(self, name: Any) -> None:
        with self._changing("datasets") as names:
            names.pop(_place_of(name), None)
            _core.post(self.session, _place_of(name), None, True)

    @awaitable
    def publish_dataset(
        self,
        *args: Any,
        name: Any = None,
        override: bool = False,
        asynchronous: bool | None = None,
        **kwargs: Any,
    ) -> None:
        """Publish futures or collections, so that they outlive this client and others can get them.

        Parameters
        ----------
        *args
            The objects to publish under `name`. Without a name, one dict of names and objects.
        name : str, optional
            The name of the dataset.
        override : bool, default False
            Whether to replace a dataset of the same name, instead of raising KeyError.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        **kwargs
            Further objects, by their names.

        Notes
        -----
        Unlike in Dask, this method waits for the futures, and their results are not computed again
        if a worker is lost.
        """
        if name is not None and args:
            kwargs[name] = args[0] if len(args) == 1 else args
        elif len(args) == 1 and isinstance(args[0], dict):
            kwargs |= args[0]
        elif args or name is not None:
            raise ValueError("publish_dataset: pass both objects and a name, or else keywords")
        for key, value in kwargs.items():
            self._publish(key, value, override)

    @awaitable
    def get_dataset(
        self, name: Any, default: Any = NO_DEFAULT, *, asynchronous: bool | None = None
    ) -> Any:
        """Return a published dataset.

        Parameters
        ----------
        name : str
            The name of the dataset.
        default : object, optional
            The result if there is no such dataset. If you omit it, KeyError is raised.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        object
            What was published.
        """
        self._check_pickles("get_dataset")
        handle = _core.ticket_open(self.session, "lookup", _place_of(name))
        if (ticket := tickets.Ticket(self.session, handle)).cancel():
            if default is NO_DEFAULT:
                raise KeyError(f"Dataset {name!r} not found")
            return default
        if (error := ticket._error(None)) is not None:
            raise error
        packed, references = _core.ticket_outcome(handle, values.TOKENS)
        data = payloads.unpack(packed, lambda: self.session)
        return payloads.loads(data, [self._referenced(one, handle) for one in references])

    @awaitable
    def list_datasets(self, *, asynchronous: bool | None = None) -> tuple[Any, ...]:
        """List the published datasets.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        tuple
            Their names.
        """
        return tuple(self._table("datasets").values())

    @awaitable
    def unpublish_dataset(self, name: Any, *, asynchronous: bool | None = None) -> None:
        """Remove a dataset. Its memory is freed when no client uses it any more.

        Parameters
        ----------
        name : str
            The name of the dataset.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        self._unpublish(name)
