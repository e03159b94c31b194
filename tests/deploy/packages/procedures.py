"""Runs the procedures of the operations pages, as written, on machines with systemd.

The first line of a shell block names its machines, as in "# On n1, n2 and n3". An ini block is
the configuration file of the node that it names."""

import re
import textwrap

from roots import ROOT

ADMIN = "admin"
ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3", "n4": "10.0.0.4",
             ADMIN: "10.0.0.100"}
FIRST_NODES = ["n1", "n2", "n3"]
PLACES = {"every machine": [*FIRST_NODES, ADMIN], "every node": FIRST_NODES,
          "every node, one at a time": FIRST_NODES, "the admin machine": [ADMIN]}


def blocks(page, heading):
    """(language, text) of each code block in a second-level section."""
    text = (ROOT / "docs/operations" / page).read_text()
    section = text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found = re.findall(r"```(\w*)\n(.*?) *```", section, re.DOTALL)
    assert found, f"{page} has no commands under {heading}"
    return [(language, textwrap.dedent(block)) for language, block in found]


class Operator:
    """Has a root shell on each machine, which keeps the variables that were exported in it."""

    def __init__(self, machines):
        self.machines = machines

    def run(self, name, script):
        """Replaces the variables atomically, because a background client may be reading them."""
        self.machines[name].write("/root/step", script)
        return self.machines[name].run("""cd /root; touch exported
            HOME=/root timeout 180 bash -ec '. ./exported; . ./step; export -p >next' </dev/null
            mv next exported
            """)

    def follow(self, page, heading):
        """Returns what the commands printed."""
        output = ""
        for language, block in blocks(page, heading):
            if language == "ini":
                self.configure(block)
                continue
            place = re.match(r"# On (.*)\n", block)
            assert place, f"{page} does not say where to run:\n{block}"
            names = PLACES.get(place[1]) or re.split(", | and ", place[1])
            output += "".join(self.run(name, block) for name in names)
        return output

    def configure(self, settings):
        """The file of n1 is also the model for n2 and n3."""
        named = re.match(r"name = (\w+)", settings)[1]
        for name in FIRST_NODES if named == "n1" else [named]:
            pattern = rf"(?m)^(name = |tls-(?:cert|key) = .*/){named}"
            own = re.sub(pattern, rf"\g<1>{name}", settings)
            self.machines[name].write("/etc/rukun/rukund.conf", own)
