"""The check `cli`: the CLI's commands, options, exit codes and output.

Each line of Tour.commands has a sign, and the arguments of `rukun`. The exit code is always
recorded, and the sign selects what else is:

    =  the whole output         ?  the keys of the JSON output
    #  the number of lines      -  nothing

The text after " < " is the standard input. {first} and {second} are the IDs of two deliveries, and
{tool} is the path of the CLI."""

import json
import re
import shlex
import subprocess
from collections.abc import Iterator, Sequence

from checks.context import Context, shape
from checks.populated import TOURS, lock_waiter, new_cluster, populate
from fixtures.secured import Secured
from kit import SLOW, wait_until
from tours.tour import Tour

#: A valid value for each placeholder in the CLI reference.
VALUES = {"TIME": "5s", "N": "1", "ADDR": "127.0.0.1:1", "ROLE": "app", "calls=N,...": "calls=1",
          "SIZE": "1MB", "JSON": "{}", "NAME=VALUE": "a=b", "TOPIC=VALUE": "a=1"}


def run_tool(cluster: Secured, words: Sequence[str],
             given: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run([cluster.tool, *words], env=cluster.client_environment, input=given,
                          cwd=cluster.folder, capture_output=True, text=True, timeout=60 * SLOW)


def tool_facts(tour: Tour, cluster: Secured) -> Iterator[str]:
    first, second = populate(tour, cluster)
    with lock_waiter(cluster):
        for number, line in enumerate(tour.commands.strip().splitlines(), 1):
            command, _, given = line[2:].format(first=first, second=second,
                                                tool=cluster.tool).partition(" < ")
            words = shlex.split(command)
            title = " ".join([tour.name, str(number), *filter(str.isalpha, words[:2])])
            result = run_tool(cluster, words, given.replace("\\n", "\n"))
            yield f"{title}: exit {result.returncode}"
            if line[0] == "=":
                yield f"{title}: prints {json.dumps(result.stdout)}"
            elif line[0] == "#":
                yield f"{title}: lines {len(result.stdout.splitlines())}"
            elif line[0] == "?" and result.stdout.startswith("{"):
                document = json.JSONDecoder().raw_decode(result.stdout)[0]
                yield from (f"{title}: {fact}" for fact in shape(document))


def doctor_facts(cluster: Secured) -> Iterator[str]:
    """Stops a node."""
    wait_until(lambda: run_tool(cluster, ["doctor", "--quiet"]).returncode == 0, 20, "no findings")
    cluster.nodes[2].stop()
    result = run_tool(cluster, ["doctor", "-o", "json"])
    yield f"doctor, a node down: exit {result.returncode}"
    yield from (f"doctor, a node down: {fact}" for fact in shape(json.loads(result.stdout)))


def documented_options(cluster: Secured) -> Iterator[str]:
    """Each command and option in the CLI reference, and their aliases."""
    for section in run_tool(cluster, ["man", "--markdown"]).stdout.split("### rukun ")[1:]:
        command = section.partition("\n")[0]
        yield command
        yield from re.findall(r"Alias:\s`(\w.*?)`", section)
        for option, value, text in re.findall(r"^\| `(--[-a-z]+) ?(.*?)` (.*)", section, re.M):
            for name in option, *re.findall(r"Alias: `(.*?)`", text):
                for word in VALUES.get(value, value.lower()).split("\\|"):
                    yield f"{command} {name} {word}".strip()


def compare_options(context: Context, cluster: Secured) -> None:
    if context.should_record("options.txt"):
        context.record("options.txt", documented_options(cluster))
    # With --help at the end, the CLI parses a command line but does not run it.
    for line in context.lines("options.txt"):
        result = run_tool(cluster, [*line.split(), "--help"])
        context.check(f"options.txt: {line}", result.returncode == 0, result.stderr)


def cli(context: Context) -> None:
    facts: list[str] = []
    for tour in TOURS:
        with new_cluster(context, tour) as cluster:
            facts += tool_facts(tour, cluster.start())
            if tour is TOURS[0]:
                compare_options(context, cluster)
                facts += doctor_facts(cluster)
    context.compare("cli.txt", facts)
