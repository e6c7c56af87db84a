# SPDX-License-Identifier: Apache-2.0
"""Methods of Task: those that react to events, and those that describe calls for later."""

from collections.abc import Iterable
from typing import Any

from tessera.celery import canvas


class Handlers:
    """Methods that the worker calls around a task. They do nothing by default."""

    def before_start(self, task_id: str, args: Any, kwargs: Any) -> None:
        """Override this method to run code on the worker before the task starts.

        Parameters
        ----------
        task_id : str
            The ID of the call.
        args : tuple or list
            The positional arguments of the task.
        kwargs : dict
            The keyword arguments of the task.
        """

    def on_success(self, retval: Any, task_id: str, args: Any, kwargs: Any) -> None:
        """Override this method to run code on the worker when the task has returned.

        Parameters
        ----------
        retval : object
            The return value.
        task_id : str
            The ID of the call.
        args : tuple or list
            The positional arguments of the task.
        kwargs : dict
            The keyword arguments of the task.

        Notes
        -----
        Unlike in Celery, handlers run before the result is stored.
        """

    def on_retry(self, exc: Any, task_id: str, args: Any, kwargs: Any, einfo: Any) -> None:
        """Override this method to run code on the worker when the task will be retried.

        Parameters
        ----------
        exc : Exception
            The reason for the retry.
        task_id : str
            The ID of the call.
        args : tuple or list
            The positional arguments of the task.
        kwargs : dict
            The keyword arguments of the task.
        einfo : object
            Information about the exception, with its traceback.
        """

    def on_failure(self, exc: Any, task_id: str, args: Any, kwargs: Any, einfo: Any) -> None:
        """Override this method to run code on the worker when the task has failed.

        Parameters
        ----------
        exc : Exception
            The exception that the task raised.
        task_id : str
            The ID of the call.
        args : tuple or list
            The positional arguments of the task.
        kwargs : dict
            The keyword arguments of the task.
        einfo : object
            Information about the exception, with its traceback.

        Notes
        -----
        It is not called for a task that is killed. Use `link_error` for that.
        """

    def after_return(
        self, status: str, retval: Any, task_id: str, args: Any, kwargs: Any, einfo: Any
    ) -> None:
        """Override this method to run code after `on_success` or `on_failure`.

        Parameters
        ----------
        status : str
            The state of the task.
        retval : object
            The return value or the exception.
        task_id : str
            The ID of the call.
        args : tuple or list
            The positional arguments of the task.
        kwargs : dict
            The keyword arguments of the task.
        einfo : object
            Information about the exception, with its traceback.
        """


class Signatures:
    """The methods of Task that return signatures."""

    def signature(self, args: Any = None, *more: Any, **options: Any) -> canvas.Signature:
        """Describe a call of this task, with options.

        Parameters
        ----------
        args : tuple or list, optional
            The positional arguments of the task.
        *more
            Further arguments of `Signature`: a dict of keyword arguments, then one of options.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        Signature
            The signature.
        """
        return canvas.Signature(self, args, *more, **options)

    subtask = signature

    def s(self, /, *args: Any, **kwargs: Any) -> canvas.Signature:
        """Describe a call of this task, to send later or to use in a workflow.

        Parameters
        ----------
        *args
            The positional arguments of the task.
        **kwargs
            The keyword arguments of the task.

        Returns
        -------
        Signature
            A signature that accepts further arguments before these.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> app = Celery("demo", task_always_eager=True)
        >>> @app.task
        ... def add(x, y):
        ...     return x + y
        >>> add.s(10).delay(5).get()
        15
        """
        return canvas.Signature(self, args, kwargs)

    def si(self, /, *args: Any, **kwargs: Any) -> canvas.Signature:
        """Describe a call that ignores the result of the task before it.

        Parameters
        ----------
        *args
            The positional arguments of the task.
        **kwargs
            The keyword arguments of the task.

        Returns
        -------
        Signature
            An immutable signature.
        """
        return canvas.Signature(self, args, kwargs, immutable=True)

    def chunks(self, it: Iterable[Any], n: int) -> canvas.chunks:
        """Split many calls of this task into batches that run in parallel.

        Parameters
        ----------
        it : iterable of tuple
            The arguments of each call.
        n : int
            The number of calls per batch.

        Returns
        -------
        chunks
            A group with one task per batch.
        """
        return canvas.chunks(self.s(), it, n)

    def map(self, it: Iterable[Any]) -> canvas.xmap:
        """Describe one task that calls this one for each item in turn.

        Parameters
        ----------
        it : iterable
            The argument of each call.

        Returns
        -------
        xmap
            A signature whose result is the list of the results.
        """
        return canvas.xmap(self.s(), it)

    def starmap(self, it: Iterable[Any]) -> canvas.xstarmap:
        """Describe one task that calls this one for each tuple of arguments in turn.

        Parameters
        ----------
        it : iterable of tuple
            The arguments of each call.

        Returns
        -------
        xstarmap
            A signature whose result is the list of the results.
        """
        return canvas.xstarmap(self.s(), it)
