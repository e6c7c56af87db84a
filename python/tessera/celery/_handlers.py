# SPDX-License-Identifier: Apache-2.0
"""The methods that a subclass of Task overrides to react to events."""

from __future__ import annotations

from typing import Any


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
