"""The Django settings of test_shortages.py."""

SECRET_KEY = "test"
USE_TZ = True
INSTALLED_APPS = ["django_rukun", "django_tasks"]
TASKS = {"default": {"BACKEND": "django_rukun.tasks.RukunBackend",
                     "OPTIONS": {"namespace": "shop:django", "max_attempts": 1}}}
