"""The Lua reference: each method of the module's classes, with its `---` comment."""

import pathlib
import re
import textwrap
from collections.abc import Iterator

#: The name of an object in the reference, and the tables that hold its methods, as FILE.TABLE.
CLASSES = {
    "rukun": ("init.rukun",),
    "client": ("init.Client", "jobs.Client"),
    "lock": ("init.Lock",),
    "election": ("init.Election",),
    "queue": ("queue.Queue", "jobs.Queue"),
    "job": ("queue.Job",),
    "worker": ("worker.Worker",),
    "jobset": ("jobset.JobSet",),
    "selection": ("selection.Selection",),
    "tenant": ("selection.Tenant",),
    "schedule": ("jobs.Schedule",),
    "limiter": ("jobs.Limiter",),
    "cache": ("cache.Cache", "cache_batches.Cache", "memoize.Cache"),
    "loop": ("async.Loop",),
    "task": ("async.Task",),
}
#: The methods that jobs.lua adds to a class inside a function.
ADDED = {"wait": "queue", "updates": "queue", "limiter": "client"}
#: The methods that have no definition and comment of their own.
OTHERS = {
    "queue": {
        "info()": "The topic's settings, as queue.info returns them.",
        "stats()": "The topic's counts, as queue.stats returns them.",
        "resume()": "Ends the pause of the whole topic.",
        "purge()": "Deletes the topic's messages.",
        "tenant(name)": "One tenant, which has the methods of `selection` and `tenant`. No I/O.",
        "group(name)": "One ordering group, which has the methods of `selection`. No I/O."},
    "schedule": {
        "pause()": "Stops the firings until resume. Returns true.",
        "resume()": "Ends the pause. Returns true.",
        "run()": "Publishes the message now, and returns its ID.",
        "delete()": "Deletes the schedule, and returns whether it existed."},
    "cache": {
        "stats()": "The cache's statistics, as cache.stats returns them.",
        "configure(settings)": "Changes the given settings, with the fields of cache.configure."},
}


def members(source: str, table: str) -> Iterator[tuple[str, str]]:
    """The signature and the comment of each public member that has a comment."""
    pattern = (rf"^((?: *--- ?.*\n)+) *(?:function {table}[:.]([a-z]\w*\(.*?\))"
               rf"|{table}\.([a-zA-Z]\w*) =)")
    for comment, function, field in re.findall(pattern, source, re.MULTILINE):
        yield function or field, textwrap.dedent(re.sub(r"(?m)^ *---", "", comment)).strip()


def page(directory: pathlib.Path) -> str:
    sources = {path.stem: path.read_text() for path in directory.glob("*.lua")}
    found = {name: dict(OTHERS.get(name, {})) for name in CLASSES}
    for name, tables in CLASSES.items():
        for file, table in (place.split(".") for place in tables):
            found[name].update(members(sources[file], table))
    for signature, comment in members(sources["jobs"], "class"):
        found[ADDED[signature.partition("(")[0]]][signature] = comment
    lines = ["# Lua reference", "",
             "The methods of the module `rukun`. [The Lua client](../clients/lua.md) shows how to "
             "use them, and lists their [options](../clients/lua.md#options)."]
    for name, entries in found.items():
        lines += ["", f"## {name}"]
        for signature, comment in sorted(entries.items()):
            call = name + ("." if name == "rukun" else ":") + signature
            lines += ["", f"### {call.partition('(')[0]}", "", "```lua", call, "```", "",
                      "```text", comment, "```"]
    return "\n".join(lines) + "\n"
