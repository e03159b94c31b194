"""Locks, semaphores and elections. Import their classes from `rukun` or `rukun.aio`."""
