"""Rate limiters. Import their classes from `rukun` or `rukun.aio`."""
