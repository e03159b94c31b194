"""A job of rukun.worker succeeds after an earlier one has lost its database connection."""

import sys
import threading

import django
import psycopg.conninfo
from django.conf import settings
from django.db import connection
from rukun.worker import Worker

url, topic = sys.argv[1:]
parts = psycopg.conninfo.conninfo_to_dict(url)
settings.configure(DATABASES={"default": {
    "ENGINE": "django.db.backends.postgresql", "NAME": parts.pop("dbname"), "OPTIONS": parts,
    "CONN_MAX_AGE": None}})
django.setup()
app, stop, results = Worker(concurrency=1), threading.Event(), []


@app.handler(topic, backoff=0.01)
def query(job):
    if job.attempt == 2:
        stop.set()
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1" if job.attempt > 1 else
                       "SELECT pg_terminate_backend(pg_backend_pid())")
        results.append(cursor.fetchone())


app.client.queue(topic).publish(1)
app.run(stop=stop)
assert results == [(1,)], results
