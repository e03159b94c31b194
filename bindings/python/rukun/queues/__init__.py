"""Queues, jobs, job sets and schedules. Import their classes from `rukun` or `rukun.aio`."""
