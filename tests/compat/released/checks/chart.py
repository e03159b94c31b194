"""The check `chart`: the names of the Helm chart's values."""

import json
import pathlib
from collections.abc import Iterator

from checks.context import Context
from kit import Fields


def value_names(schema: Fields, whole: Fields, at: str = "") -> Iterator[str]:
    if "$ref" in schema:
        *_, section, name = schema["$ref"].split("/")
        schema = whole[section][name]
    for name, value in schema.get("properties", {}).items():
        yield at + name
        if isinstance(value, dict):
            yield from value_names(value, whole, f"{at}{name}.")


def chart(context: Context) -> None:
    file = pathlib.Path(context.target.source, "docker/kubernetes/rukun/values.schema.json")
    schema = json.loads(file.read_text())
    context.compare("chart.txt", value_names(schema, schema))
