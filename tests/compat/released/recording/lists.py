"""Writes the lists of a new release. They hold only the facts that no earlier list has."""

import json
import re
from collections.abc import Iterable

from tables import Fields, Release

#: Facts that are not recorded, because the product does not promise them.
UNPINNED = re.compile("|".join([
    # Items of lists may gain members.
    r"^size rukun_(?!\w+_opts|limit_result|follow_up|connection |jobset_info )",
    r"^base .* (Consumer|Base\w+)$",  # Private base classes.
    # Django supplies the other methods. These ones are those of django-redis.
    r" django_rukun\.(?!(Lock\w+|RukunCache\.(a?set|lock|ttl|expire|persist|keys|delete_pattern))\b)",
    # These bases depend on whether redis-py is installed.
    r"^base django_rukun\.(?P<own>\w+) ((?P=own)|RedisError|ValueError|BaseException)$",
    r"snapshot verify: \.groups|^certs: ",  # Internals, and the kit's own files.
    r"^queue configure --overlap|^man --markdown",
    r"\bapi\.(Effect|Route|Method|[Oo]peration)|RawMsgpack",  # Exported for the SDKs' own use.
    r" undefined$",  # The facts "accepts" and "requires" already say what is optional.
    # The rest depends on timing.
    r"^doctor|doctor: exit|\.findings\[\]\.(node|lock|command)|\.unchecked\[\]",
    r"\.(problem|stop_risk|placement\w*) |\.(backlog|memory|last_backup)\b",
    r"^rukun_topic_consumers|^rukun_redis_(?!key_index)",
    r"^rukun_diagnosis_findings label (?!check|level|topic)",
]))
#: The Redis engine has no backlog on disk.
EMBEDDED_METRIC = re.compile(r"rukun_(backlog|topic_disk|topic_memory)_")
#: Every request has these fields. They are recorded only for cache.put.
COMMON_FIELDS = "client", "seq", "first_unanswered", "deadline_ms", "position", "forward"
SCHEMA_KEYS = ("type", "enum", "default", "minimum", "maximum", "minLength", "maxLength",
               "minItems", "maxItems")


def earlier_texts(release: Release, name: str) -> list[str]:
    files = (earlier.folder / "recorded" / name for earlier in release.history[:-1])
    return [file.read_text() for file in files if file.exists()]


def without_number(fact: str) -> str:
    """A response key is known no matter which request of an earlier list returned it."""
    return re.sub(r"^\d+ (?=.*: (\.|type ))", "", fact)


def new_facts(release: Release, name: str, facts: Iterable[str]) -> list[str]:
    known = {without_number(line) for text in earlier_texts(release, name)
             for line in text.splitlines()}
    return [fact for fact in facts if without_number(fact) not in known
            and not UNPINNED.search(fact)
            and not (name == "metrics-redis.txt" and EMBEDDED_METRIC.match(fact))]


def write_facts(release: Release, name: str, facts: Iterable[str]) -> None:
    (release.folder / "recorded" / name).write_text(
        "".join(fact + "\n" for fact in new_facts(release, name, facts)))


def write_go_names(release: Release, source: str) -> None:
    """`source` is the output of checks/record.go. Go rejects the imports that become unused."""
    head, _, rest = source.partition("\nvar ")
    names = "".join(line + "\n" for line in
                    new_facts(release, "names.go", f"var {rest}".splitlines()))
    for line, package in re.findall(r'^(\t".*?(\w+)"\n)', head, re.M):
        if f"{package}." not in names:
            head = head.replace(line, "")
    head = head.replace("(\n\n", "(\n").replace("COMMIT", release.commit)
    (release.folder / "recorded/names.go").write_text(f"{head}\n{names}")


def pinned(schema: Fields, is_response: bool) -> Fields:
    """What programs rely on in a schema. Descriptions are left out."""
    fields = {}
    for name, field in schema.get("properties", {}).items():
        fields[name] = {key: field[key] for key in SCHEMA_KEYS if key in field}
        for inner in field.get("items", {}), field:
            if "properties" in inner:
                fields[name]["items"] = pinned(inner, is_response)
    if fields.get("after", {}).pop("maxLength", None):  # A cursor is opaque.
        fields["after"]["unpinned"] = ["maxLength"]
    return {"is_answer": is_response, "required": schema.get("required", []), "fields": fields}


def write_operations(release: Release, paths: Fields, schemas: Fields) -> None:
    """`paths` and `schemas` come from the OpenAPI document."""
    earlier = [json.loads(text) for text in earlier_texts(release, "operations.json")]

    def is_known(title: str, name: str, field: Fields) -> bool:
        versions = (one["schemas"].get(title, {}).get("fields", {}).get(name) for one in earlier)
        return any(was == field or "unpinned" in was for was in versions if was is not None)

    lines = []
    for title, schema in schemas.items():
        now = pinned(schema, title.endswith(".reply"))
        now["fields"] = {
            name: field for name, field in now["fields"].items()
            if (title == "cache.put" or now["is_answer"] or name not in COMMON_FIELDS)
            and not is_known(title, name, field)}
        if now["fields"]:
            lines.append(f"{json.dumps(title)}: {json.dumps(now)}")
    routes = {path: [method for method in methods if method != "parameters"]
              for path, methods in paths.items() if all(path not in one["paths"] for one in earlier)}
    (release.folder / "recorded/operations.json").write_text(
        f'{{"paths": {json.dumps(routes)},\n"schemas": {{\n' + ",\n".join(lines) + "}}\n")
