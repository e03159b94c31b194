"""Backends for other libraries.

A module that is named after a library needs that library."""
