"""The handlers that a type checker accepts for a `Task`. Nothing imports this at run time."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Generic, TypeVar, Union, overload

from ... import aio
from ...queues.job import Job
from ...queues.messages import Message

P = TypeVar("P")
R = TypeVar("R")
FollowUps = Union[None, Message, Iterable[Message]]
T = TypeVar("T", bound=FollowUps)


class TaskDecorator(Generic[P, R]):
    @overload
    def __call__(self, function: Callable[[Job[P]], R]) -> Callable[[Job[P]], R]: ...

    @overload
    def __call__(self, function: Callable[[aio.Job[P]], Awaitable[R]],
                 ) -> Callable[[aio.Job[P]], Awaitable[R]]: ...

    def __call__(self, function: Any) -> Any:
        raise NotImplementedError


class FollowUpDecorator(Generic[P]):
    """The handler of a task without a result can return follow-ups instead."""

    @overload
    def __call__(self, function: Callable[[Job[P]], T]) -> Callable[[Job[P]], T]: ...

    @overload
    def __call__(self, function: Callable[[aio.Job[P]], Awaitable[T]],
                 ) -> Callable[[aio.Job[P]], Awaitable[T]]: ...

    def __call__(self, function: Any) -> Any:
        raise NotImplementedError
