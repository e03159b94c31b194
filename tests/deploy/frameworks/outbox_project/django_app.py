"""Uses django_rukun.outbox: `django_app.py URL TOPIC EXAMPLE`. EXAMPLE is code from the docs."""

import contextlib
import decimal
import sys
import urllib.parse

import django
import rukun
from django.conf import settings
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django_rukun import outbox

URL, TOPIC, EXAMPLE = sys.argv[1:]
if URL.startswith("sqlite"):
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": URL.removeprefix("sqlite:///")}
else:
    parts = urllib.parse.urlsplit(URL)
    query = dict(urllib.parse.parse_qsl(parts.query))
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": parts.path[1:], "USER": "test",
                "HOST": query["host"], "PORT": query["port"]}
serializer = rukun.TypedSerializer()
settings.configure(
    INSTALLED_APPS=["django_rukun.outbox"], RUKUN_OUTBOX={"serializer": serializer, "deadline": 60},
    DATABASES={"default": database,
               "other": {"ENGINE": "django.db.backends.sqlite3", "NAME": "other.db"}})
django.setup()

try:
    call_command("rukun_outbox", "--once")
    raise AssertionError("the table is missing, but the command succeeded")
except CommandError as error:
    assert "rukun_outbox" in str(error)
call_command("makemigrations", "--check", "--dry-run")
for alias in settings.DATABASES:
    call_command("migrate", database=alias)

with contextlib.suppress(KeyError), transaction.atomic():
    outbox.enqueue(TOPIC, "rolled back")
    raise KeyError
with transaction.atomic():
    outbox.enqueue(TOPIC, decimal.Decimal("9.90"), group="g")
    with contextlib.suppress(KeyError), transaction.atomic():
        outbox.enqueue(TOPIC, "savepoint")
        raise KeyError
    with contextlib.suppress(rukun.OutOfBounds):  # it does not abort the transaction
        outbox.enqueue(TOPIC, "invalid", priority=10)
    outbox.enqueue(TOPIC, b"\xff")
    with connection.cursor() as cursor:
        rukun.outbox.Outbox().enqueue(cursor, TOPIC, "cursor")
outbox.enqueue(TOPIC, "other database", using="other")
exec(EXAMPLE.replace('"orders"', "TOPIC"))

messages = django.apps.apps.get_model("rukun_outbox", "Message").objects
assert messages.count() == 4
call_command("rukun_outbox", "--once")
call_command("rukun_outbox", "--once", "--database", "other")
assert messages.count() == 0
with rukun.Client(serializer=serializer, deadline=60) as client:
    assert [job.data for job in client.queue(TOPIC).take(max=9)] == \
        [decimal.Decimal("9.90"), b"\xff", "cursor", {"order": 42}, "other database"]
