"""The project's tasks. They append what happens to the file NOTES."""

import asyncio
import multiprocessing
import os
import pathlib
import signal
import time

import django

if django.VERSION < (6, 0):
    from django_tasks import signals, task
else:
    from django.tasks import signals, task

NOTES = pathlib.Path(os.environ["NOTES"])


def write(text):
    with NOTES.open("a") as file:
        file.write(f"{text}\n")


def notes():
    return NOTES.read_text().splitlines() if NOTES.exists() else []


def note_signal(signal, task_result, **_):
    if task_result.task.name == "observed":
        name = next(name for name, value in vars(signals).items() if value is signal)
        write(f"{name} {task_result.status}")


for each in signals.task_enqueued, signals.task_started, signals.task_finished:
    each.connect(note_signal)


@task
def note(text):
    write(text)


@task
def echo(*args, **kwargs):
    return args, kwargs


@task(takes_context=True)
async def observed(context):
    await asyncio.sleep(0)
    return context.attempt, context.task_result.id


@task
def misbehave(how):
    if how == "exit":
        raise SystemExit(3)
    if how == "raise":
        raise KeyError("no \0 such \ud800 key" + "x" * (2 << 20))
    return {"object": object(), "large": "x" * (2 << 20)}[how]


@task
def size(text):
    return "y" * len(text)


@task
def enqueue_another():
    note.enqueue("second generation")


@task(takes_context=True)
def wait_for(context, text):
    write(f"waiting {context.attempt}")
    while text not in notes():
        time.sleep(0.02)
    return os.getpid()


@task
def fork():
    """Returns the exit codes of a child that ends normally and of one that is terminated."""
    context = multiprocessing.get_context("fork")
    children = [context.Process(target=time.sleep, args=[seconds]) for seconds in (0, 30)]
    for child in children:
        child.start()
    children[1].terminate()
    for child in children:
        child.join()
    return [child.exitcode for child in children]


@task
def kill_worker():
    os.kill(os.getpid(), signal.SIGKILL)


if "OLD_RELEASE" not in os.environ:
    @task
    def added_later():
        return "new"
