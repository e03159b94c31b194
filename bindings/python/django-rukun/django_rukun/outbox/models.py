"""The table of `rukun.outbox`, for migrations, tests and monitoring."""

from django.db import models  # type: ignore[import]


class Message(models.Model):  # type: ignore[misc]
    """A message that is not yet published. Create it with `django_rukun.outbox.enqueue`."""

    id = models.BigAutoField(primary_key=True)
    topic = models.TextField()
    ordering_group = models.TextField(null=True)
    data = models.BinaryField()
    encoding = models.SmallIntegerField()
    options = models.TextField()
    retry_at = models.BigIntegerField()
    error = models.TextField(null=True)

    class Meta:
        db_table = "rukun_outbox"
        indexes = [
            models.Index(fields=["topic", "id"], name="rukun_outbox_topic"),
            models.Index(fields=["topic", "ordering_group"], name="rukun_outbox_failed",
                         condition=models.Q(retry_at__gt=0)),
        ]
