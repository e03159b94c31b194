"""Warnings about likely mistakes of a program.

They are log records, because `warnings.warn` would raise in programs that run with -W error."""

from __future__ import annotations

import logging

#: A program that generates names must not fill the memory or the log.
_SUBJECTS_MAX = 100

_logged: dict[str, set[object]] = {}


def warn_once(message: str, *arguments: object, subject: object = None,
              logger: str = "rukun") -> None:
    """Logs the message once for each subject."""
    subjects = _logged.setdefault(message, set())
    if subject not in subjects and len(subjects) < _SUBJECTS_MAX:
        subjects.add(subject)
        logging.getLogger(logger).warning(message, *arguments)
