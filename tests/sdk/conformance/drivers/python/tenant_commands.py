"""The commands for plans, pauses, selections, and jobs by their unique key."""

from __future__ import annotations

import inspect
from typing import Any

import rukun

Fields = dict[str, Any]


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


def options(command: Fields, *names: str) -> Fields:
    """The named fields as keyword arguments. `wait_ms` becomes `wait` in seconds, for example."""
    return {name.removesuffix("_ms"): command[name] / 1000 if name.endswith("_ms")
            else command[name] for name in names if name in command}


def tenant_of(command: Fields) -> Any:
    return rukun.NO_TENANT if command.get("tenant") == "-" else command.get("tenant")


class TenantCommands:
    def queue(self, command: Fields) -> Any:
        raise NotImplementedError

    def _selection(self, command: Fields) -> Any:
        queue = self.queue(command)
        return getattr(queue, command["by"])(command.get("name")) if "by" in command else queue

    def _tenant(self, command: Fields) -> Any:
        return self.queue(command).tenant(command.get("name"))

    def _keys(self, command: Fields) -> Any:
        queue = self.queue(command)
        return queue.tenant(tenant_of(command)) if "tenant" in command else queue

    async def queue_set_rates(self, command: Fields) -> None:
        await done(self.queue(command).configure(**{
            prefix + name: command[name] for prefix in ("", "tenant_")
            for name in ("rate_max", "rate_period_ms")}))

    async def queue_pause(self, command: Fields) -> None:
        await done(self._selection(command).pause(options(command, "for_ms").get("for")))

    async def queue_resume(self, command: Fields) -> None:
        await done(self._selection(command).resume())

    async def selection_peek(self, command: Fields) -> Fields:
        lines = await done(self._selection(command).peek(limit=command.get("count", 100),
                                                         **options(command, "dead")))
        return {"message_ids": [line["message_id"] for line in lines]}

    async def selection_redrive(self, command: Fields) -> Fields:
        return {"count": await done(self._selection(command).redrive(**options(command, "to")))}

    async def selection_remove(self, command: Fields) -> Fields:
        return {"count": await done(
            self._selection(command).remove(**options(command, "state", "dead", "finished")))}

    async def tenant_set_plan(self, command: Fields) -> None:
        await done(self._tenant(command).set_plan(
            **options(command, "in_flight_max", "rate_max", "rate_period_ms")))

    async def tenant_remove_plan(self, command: Fields) -> None:
        await done(self._tenant(command).remove_plan())

    async def tenant_counts(self, command: Fields) -> Fields:
        return options(await done(self._tenant(command).counts()), "ready", "in_flight")

    async def queue_controls(self, command: Fields) -> Fields:
        return {"items": await done(self.queue(command).controls())}

    async def queue_blocked_groups(self, command: Fields) -> Fields:
        return {"items": await done(self.queue(command).blocked_groups())}

    async def queue_status_by_key(self, command: Fields) -> Fields:
        status = await done(self._keys(command).status_by_key(command.get("unique")))
        return {"message_id": status.id, "state": status.state}

    async def queue_cancel_by_key(self, command: Fields) -> Fields:
        return {"existed": await done(self._keys(command).cancel_by_key(command.get("unique")))}
