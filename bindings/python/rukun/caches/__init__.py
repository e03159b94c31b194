"""Caches and near caches. Import their classes from `rukun` or `rukun.aio`."""
