"""What the backends share with the Django and Celery adapters."""
