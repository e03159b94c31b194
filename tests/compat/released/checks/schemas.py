"""Compares the OpenAPI document of a node with the operations.json of a release."""

import re
from collections.abc import Iterator
from typing import Any

from kit import Checks, Fields


def narrower(new: Fields, old: Fields) -> str:
    """The constraint that now rejects a value which the release accepted, or an empty string."""
    new = {key: value for key, value in new.items() if key not in old.get("unpinned", ())}
    for bound, wrong in (("minimum", 1), ("minLength", 1), ("minItems", 1), ("maximum", -1),
                         ("maxLength", -1), ("maxItems", -1)):
        if bound in new and (bound not in old or (new[bound] - old[bound]) * wrong > 0):
            return bound
    if "type" in new and new["type"] != old.get("type"):
        return "type"
    if set(old.get("enum", [])) - set(new.get("enum", old.get("enum", []))):
        return "enum"
    return "default" if old.get("default") != new.get("default") else ""


def compare_schema(check: Checks, title: str, new: Fields, old: Fields) -> None:
    for field, was in old.get("fields", {}).items():
        now = new.get("properties", {}).get(field)
        if check(f"{title}.{field} is there", now is not None):
            check(f"{title}.{field} is as it was", not narrower(now, was), (narrower(now, was), now))
            if "items" in was:
                compare_schema(check, f"{title}.{field}[]", now.get("items", now), was["items"])
    if old["is_answer"]:
        gone = set(old["required"]) - set(new.get("required", []))
        check(f"{title} always has what it had", not gone, gone)
    else:
        # The releases required a key and a value under either of two names, without declaring it.
        more = set(new.get("required", [])) - set(old["required"]) - {"key", "value"}
        check(f"{title} needs no more fields", not more, more)


def compare_document(check: Checks, paths: Fields, schemas: Fields, released: Fields) -> None:
    for path, methods in released["paths"].items():
        check(f"{path} is in the reference", set(methods) <= set(paths.get(path, {})))
    for title, was in released["schemas"].items():
        compare_schema(check, title, schemas.get(title, {}), was)


def routed_schemas(spec: Fields) -> Iterator[tuple[str, Fields]]:
    """The schemas that the operations' routes use, whatever their names in the document are."""
    def resolved(value: Any) -> Any:
        if not isinstance(value, dict):
            return value
        if "$ref" in value:
            return resolved(spec["components"]["schemas"][value["$ref"].rpartition("/")[2]])
        return {name: resolved(item) for name, item in value.items()
                if not name.endswith("_json")}  # These fields exist only in msgpack.
    for path, methods in spec["paths"].items():
        if re.fullmatch(r"/(?!ui/)\w+/\w+", path) and "post" in methods:
            post, name = methods["post"], path[1:].replace("/", ".")
            for end, body in ("", post["requestBody"]), (".reply", post["responses"]["200"]):
                yield name + end, resolved(body["content"]["application/json"]["schema"])
