"""Management commands, which Django finds when "django_rukun" is in INSTALLED_APPS."""
