"""Management commands, which Django finds when "django_rukun.outbox" is in INSTALLED_APPS."""
