"""The settings of the Django project that test_django.py runs."""

import os

import django

SECRET_KEY = "test"
USE_TZ = True
INSTALLED_APPS = ["django_rukun", *(["django_tasks"] if django.VERSION < (6, 0) else [])]
CACHES = {"default": {"BACKEND": "django_rukun.RukunCache",
                      "OPTIONS": {"cache": os.environ["NAMESPACE"], "deadline": 60}}}
TASKS = {"default": {
    "BACKEND": "django_rukun.tasks.RukunBackend",
    "QUEUES": ["default", "default/dead", "mail"],
    "OPTIONS": {"namespace": os.environ["NAMESPACE"],
                "max_attempts": int(os.environ.get("MAX_ATTEMPTS", 2)),
                "deadline": int(os.environ.get("DEADLINE", 60)),
                "visibility": int(os.environ.get("VISIBILITY", 30))},
}}
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"file": {"class": "logging.FileHandler", "filename": os.environ["NOTES"] + ".log"},
                 "console": {"class": "logging.StreamHandler"}},
    "loggers": {"django_rukun": {"level": "INFO", "handlers": ["console", "file"]}},
}
