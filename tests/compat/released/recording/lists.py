"""Decides which facts about a release are recorded: those about names that its manual shows."""

import json
import pathlib
import re
from collections.abc import Iterable, Iterator

from kit import Fields
from recording import manual

#: For each list, the language of the examples that count, and a pattern whose groups are the names
#: in a fact. The other lists come from the manual, the public headers or the chart's values.
SUBJECTS = {
    "python.txt": ("python", r"^(?:class|base|code|has|def|async) [\w.]*\.(?!__)(\w+)(?:[ (]|$)"
                             r"|^option \S+ (\S+)"),
    "lua.txt": ("lua", r"^\S+ (\w+)"),
    "go.txt": ("go", r"api\.(\w+)\]\(\)\.(\w+)$|(\w+)(?:\[int64\])?$"),
    "typescript.txt": ("ts", r"^(?:[\w.]+\.)?(\w+) "),
    "responses.txt": (None, r": \S*\.(\w+)(?:\[\])? \w+$"),
    "cli.txt": (None, r": \S*\.(\w+)(?:\[\])? \w+$"),
    "metrics.txt": (None, r"^(\w+?)(?:_bucket|_sum|_count)? "),
    "metrics-redis.txt": (None, r"^(\w+?)(?:_bucket|_sum|_count)? "),
}

#: Facts that are not recorded, because the product does not promise them.
UNPINNED = re.compile("|".join([
    # Aliases that the manual does not show, although it has their last word in another sense.
    r"^Queue job |^Queue\.job |rukun\.Queue\]\(\)\.Job$|\.Job\.last_attempt$",
    # Items of lists may gain members.
    r"^size rukun_(?!\w+_opts|limit_result|follow_up|connection |jobset_info )",
    r"^base .* (Consumer|Base\w+)$",  # Private base classes.
    # Django supplies the other methods. These ones are those of django-redis.
    r"(?<!^path) django_rukun\.(?!(Lock\w+|RukunCache\.(a?set|lock|ttl|expire|persist|keys|delete_pattern))\b)",
    # These bases depend on whether redis-py is installed.
    r"^base django_rukun\.(?P<own>\w+) ((?P=own)|RedisError|ValueError|BaseException)$",
    r"snapshot verify: \.groups",  # Internals.
    r"^man --markdown",
    r"\bapi\.(Effect|Route|Method|[Oo]peration)|RawMsgpack",  # Exported for the SDKs' own use.
    r" undefined$",  # The facts "accepts" and "requires" already say what is optional.
    # The rest depends on timing.
    r"doctor: exit|\.findings\[\]\.(node|lock|command)|\.unchecked\[\]",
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


def pinned_facts(commit: str, name: str, facts: Iterable[str]) -> Iterator[str]:
    """The facts that belong in the list `name`."""
    language, subject = SUBJECTS.get(name, (None, None))
    words = manual.words(commit, language)
    for fact in dict.fromkeys(facts):
        found = subject and re.search(subject, fact)
        is_shown = not found or words.issuperset(filter(None, found.groups()))
        if is_shown and not UNPINNED.search(fact) and not (
                name == "metrics-redis.txt" and EMBEDDED_METRIC.match(fact)):
            yield fact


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


def write_operations(file: pathlib.Path, paths: Fields, schemas: Fields) -> None:
    """`paths` and `schemas` come from the OpenAPI document, which is part of the manual."""
    lines = []
    for title, schema in schemas.items():
        now = pinned(schema, title.endswith(".reply"))
        now["fields"] = {name: field for name, field in now["fields"].items()
                         if title == "cache.put" or now["is_answer"] or name not in COMMON_FIELDS}
        lines.append(f"{json.dumps(title)}: {json.dumps(now)}")
    routes = {path: [method for method in methods if method != "parameters"]
              for path, methods in paths.items()}
    file.write_text(f'{{"paths": {json.dumps(routes)},\n"schemas": {{\n' + ",\n".join(lines) + "}}\n")
