"""The names of the Helm chart's values, and the effect of three of them.

    python3 -m 39b9cda1.chart SOURCE"""

import json
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterator

from kit import Checks
from tables import Fields

RECORDED = pathlib.Path(__file__).with_name("recorded") / "chart.txt"
check = Checks()


def value_names(schema: Fields, whole: Fields, at: str = "") -> Iterator[str]:
    if "$ref" in schema:
        *_, section, name = schema["$ref"].split("/")
        schema = whole[section][name]
    for name, value in schema.get("properties", {}).items():
        yield at + name
        if isinstance(value, dict):
            yield from value_names(value, whole, f"{at}{name}.")


def chart(source: pathlib.Path) -> None:
    folder = source / "docker/kubernetes/rukun"
    schema = json.loads((folder / "values.schema.json").read_text())
    names = set(value_names(schema, schema))
    for name in RECORDED.read_text().splitlines():
        check(f"chart.txt: {name}", name in names)
    if shutil.which("helm") is None:
        print("SKIPPED rendering the chart: helm is not installed")
        return

    def rendered(values: str) -> str:
        return subprocess.run(["helm", "template", "shop", folder, "--set",
                               "tls.secret=tls,adminTokenSecret=admin," + values], check=True,
                              capture_output=True, text=True).stdout
    policy = rendered("networkPolicy.enabled=true")
    check("networkPolicy.enabled", "kind: NetworkPolicy" in policy)
    check("networkPolicy.allowClients",
          rendered("networkPolicy.enabled=true,networkPolicy.allowClients=false") != policy)
    check("serviceMonitor.tokenSecret", "scrape-token" in rendered(
        "serviceMonitor.enabled=true,serviceMonitor.tokenSecret=scrape-token"))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    check.part(chart, pathlib.Path(sys.argv[1]))
    check.end()
