"""Backends for other libraries, and what they share with the Django and Celery adapters.

A module that is named after a library needs that library."""
