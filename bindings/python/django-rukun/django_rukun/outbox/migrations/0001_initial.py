"""Creates the outbox table."""

from django.db import migrations, models  # type: ignore[import]


class Migration(migrations.Migration):  # type: ignore[misc]
    initial = True
    operations = [
        migrations.CreateModel(
            name="Message",
            fields=[
                ("id", models.BigAutoField(primary_key=True, serialize=False)),
                ("topic", models.TextField()),
                ("ordering_group", models.TextField(null=True)),
                ("data", models.BinaryField()),
                ("encoding", models.SmallIntegerField()),
                ("options", models.TextField()),
                ("retry_at", models.BigIntegerField()),
                ("error", models.TextField(null=True)),
            ],
            options={
                "db_table": "rukun_outbox",
                "indexes": [
                    models.Index(fields=["topic", "id"], name="rukun_outbox_topic"),
                    models.Index(fields=["topic", "ordering_group"], name="rukun_outbox_failed",
                                 condition=models.Q(retry_at__gt=0)),
                ],
            },
        ),
    ]
