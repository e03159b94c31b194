"""The RPC interface as plain data, read from the operations table and its OpenAPI rendering.

docs/api_spec.yaml supplies the fields and descriptions, and its own test keeps it current. It
describes HTTP, so this module removes the JSON-only fields and adds the RPC-only `position`.
"""

from __future__ import annotations

import dataclasses
import pathlib
import re
from typing import Any, Iterator

import yaml  # type: ignore[import]

Schema = dict[str, Any]

ROOT = pathlib.Path(__file__).resolve().parents[2]
SAFE_INTEGER_MAX = 2**53 - 1
# A nested type is named after its operation and field, as in LockInfoHolder, unless it is listed
# here. Types that share a name must have the same fields.
TYPE_NAMES = {
    "QueuePublishMessage": "Message",
    "QueueAckPublish": "FollowUp",
    "QueuePublishUnique": "Unique",
    "MessageUnique": "Unique",
    "FollowUpUnique": "Unique",
    "JobsetOpenOnAbort": "NextStep",
    "JobsetOpenOnComplete": "NextStep",
    "JobsetOpenOnSucces": "NextStep",
    "NextStepUnique": "Unique",
    "JobsetListJobset": "JobsetSummary",
    "JobsetResultsResult": "JobsetResult",
    "QueueConsumeMessage": "Delivery",
    "QueueNackResult": "DeliveryResult",
    "QueueReturnResult": "DeliveryResult",
    "QueueExtendResult": "DeliveryResult",
    "QueueProgressResult": "DeliveryResult",
    "QueueConsumersConsumer": "Consumer",
    "QueueListTopic": "TopicSummary",
    "QueueOutboxOutbox": "Outbox",
    "QueueSubscriptionsSubscription": "Subscription",
    "QueueTableTopic": "TopicStats",
    "QueueTopTopic": "TopicStats",
    "QueueTenantsTenant": "Tenant",
    "LockListLock": "LockSummary",
    "LockTopLock": "LockSummary",
    "CacheTopCache": "CacheStats",
    "AuditListNote": "AuditEntry",
    "QuotaListQuota": "Quota",
    "QuotaListMemory": "MemoryHolder",
    "RoleListRole": "Role",
    "ScheduleListSchedule": "Schedule",
    "SessionListSession": "Session",
    "TokenListToken": "Token",
    "ProblemCycle": "ProblemEdge",
}
# Response schemas state no range. Only a counter can exceed SAFE_INTEGER_MAX.
WIDE_RESPONSE_FIELDS = {("CacheAddResponse", "value")}
# The request fields that select the Raft group: enum rk_group_kind in core/api/operation.h.
ROUTE_FIELDS = {"none": (), "zero": (), "topic": ("topic", "topics"), "id": ("id", "ids"),
                "key": ("key", "keys"), "name": ("name",), "all": ()}
EFFECTS = ("read", "leader", "write", "grows", "stores")

OPERATION_ROW = re.compile(r'^RK_OPERATION\(\w+, \d+, "(\w+)", "(\w+)",\s+SINCE\(\d+\),\s+(\w+),'
                           r'\s+ROUTE\((\w+)\)', re.MULTILINE)
STATUS_ROW = re.compile(r'^RK_STATUS\(\w+, -\d+, "(\w+)", (\d+), ([01]), "(.*)"\)$', re.MULTILINE)
# Aliases, and the encodings of a value that a msgpack client does not need.
ALTERNATIVE_NAME = re.compile(r"(?:Alias of|Raw bytes in place of|JSON text in place of) `(\w+)`")


class ModelError(Exception):
    """The sources contain something that the generator cannot represent."""


@dataclasses.dataclass(frozen=True)
class Type:
    kind: str  # string, boolean, integer, wide_integer, value, headers, list or struct
    item: Type | None = None  # of a list
    name: str = ""  # of a struct
    words: tuple[str, ...] = ()  # the strings that are allowed, if they are limited


@dataclasses.dataclass(frozen=True)
class Field:
    name: str
    type: Type
    required: bool
    zero_is_distinct: bool  # sending 0, "" or false differs from omitting the field
    doc: str = dataclasses.field(compare=False)


@dataclasses.dataclass(frozen=True)
class Struct:
    name: str
    is_request: bool
    fields: tuple[Field, ...]
    doc: str = dataclasses.field(compare=False)


@dataclasses.dataclass(frozen=True)
class Operation:
    method: str
    request: str
    response: str
    effect: str
    route: str
    route_fields: tuple[str, ...]
    waits: bool


@dataclasses.dataclass(frozen=True)
class Error:
    code: str
    status: int
    retryable: bool
    title: str


POSITION = Field("position", Type("string"), False, False,
                 "Read position (a session consistency token). The client tracks it for you.")


def pascal_case(name: str) -> str:
    return "".join(word.capitalize() for word in re.split(r"[._]", name))


def singular(name: str) -> str:
    return re.sub(r"ies$", "y", re.sub(r"xes$", "x", name)).removesuffix("s")


def required_names(schema: Schema) -> Iterator[str]:
    """A required field with alternative names is a choice between those names."""
    yield from schema.get("required", ())
    for choice in schema.get("allOf", ()):
        names = {option["required"][0] for option in choice["oneOf"]}
        fields = [name for name in names if not is_alternative(schema["properties"][name])]
        if len(fields) == 1:
            yield fields[0]


def is_alternative(schema: Schema) -> bool:
    return ALTERNATIVE_NAME.match(schema["description"]) is not None


def zero_is_distinct(schema: Schema) -> bool:
    """Zero is valid and is not the documented default."""
    if schema.get("type") == "integer":
        return schema["minimum"] <= 0 and not schema["description"].endswith("Default: 0.")
    return schema.get("minLength") == 0 or schema.get("default") is True


def describe(schema: Schema) -> str:
    text: str = schema["description"]
    if "enum" in schema and "Default:" not in text and "default" in schema:
        return f"{text} Default: `{schema['default']}`."
    if schema.get("type") == "integer" and "default" in schema:
        return f"{text} Default: {schema['default']}."
    return text


class Model:
    """The public operations, their types in order of first use, and the error codes."""

    def __init__(self, root: pathlib.Path = ROOT) -> None:
        loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
        spec = yaml.load((root / "docs/api_spec.yaml").read_text(), loader)
        self._schemas: dict[str, Schema] = spec["components"]["schemas"]
        self.structs: dict[str, Struct] = {}
        self.operations = self._read_operations(spec, root / "core/api/operations.def")
        self._add_struct("Problem", "Problem", self._schemas["Problem"], False,
                         "the error of a failed request, an RFC 9457 problem document.")
        self.errors = [Error(code, int(status), retryable == "1", title)
                       for code, status, retryable, title
                       in STATUS_ROW.findall((root / "core/base/status.def").read_text())]
        if [error.code for error in self.errors] != self._problem_codes():
            raise ModelError("core/base/status.def and docs/api_spec.yaml list different error "
                             "codes; regenerate docs/api_spec.yaml first")

    def _problem_codes(self) -> list[str]:
        return list(self._schemas["Problem"]["properties"]["code"]["enum"])

    def _read_operations(self, spec: Schema, table: pathlib.Path) -> list[Operation]:
        text = table.read_text()
        rows = OPERATION_ROW.findall(text)
        if len(rows) != text.count("\nRK_OPERATION("):
            raise ModelError(f"cannot parse every row of {table}; update OPERATION_ROW")
        return [self._add_operation(spec["paths"][f"/{area}/{verb}"]["post"], effect.lower(),
                                    route.lower())
                for area, verb, effect, route in sorted(rows) if f"/{area}/{verb}" in spec["paths"]]

    def _add_operation(self, post: Schema, effect: str, route: str) -> Operation:
        method = post["operationId"]
        if effect not in EFFECTS or route not in ROUTE_FIELDS:
            raise ModelError(f"{method}: unknown effect {effect!r} or route {route!r}; add it to "
                             "EFFECTS or ROUTE_FIELDS and handle it in each SDK")
        name = pascal_case(method)
        request = self._body(post["requestBody"])
        # The SDKs set the common fields. lock.cancel has its own `client` and `seq`.
        common = self._schemas["Call"]["properties"]
        own = {key: one for key, one in request["properties"].items() if one != common.get(key)}
        doc = "\n\n".join(filter(None, (f"the request of `{method}`.", post["description"],
                                        request.get("description"))))
        self._add_struct(f"{name}Request", name, request | {"properties": own}, True, doc)
        self._add_struct(f"{name}Response", name, self._body(post["responses"]["200"]), False,
                         f"the response of `{method}`.", (POSITION,))
        return Operation(method, f"{name}Request", f"{name}Response", effect, route,
                         tuple(key for key in ROUTE_FIELDS[route] if key in own), "wait_ms" in own)

    def _body(self, message: Schema) -> Schema:
        reference = message["content"]["application/vnd.msgpack"]["schema"]["$ref"]
        return self._schemas[reference.rpartition("/")[2]]

    def _add_struct(self, name: str, prefix: str, schema: Schema, is_request: bool, doc: str,
                    extra: tuple[Field, ...] = ()) -> Type:
        """Adds a type, followed by its nested types, whose names start with `prefix`."""
        earlier = self.structs.get(name)
        self.structs.setdefault(name, Struct(name, is_request, (), doc))
        required = set(required_names(schema))
        fields = []
        for key, one in schema["properties"].items():
            if is_alternative(one):
                continue
            nested = prefix + pascal_case(singular(key))
            kind = self._type(one, TYPE_NAMES.get(nested, nested), is_request, f"`{key}` in {name}")
            if (name, key) in WIDE_RESPONSE_FIELDS:
                kind = Type("wide_integer")
            is_distinct = is_request and key not in required and zero_is_distinct(one)
            fields.append(Field(key, kind, key in required, is_distinct, describe(one)))
        struct = Struct(name, is_request, (*fields, *extra), doc)
        if earlier not in (None, struct):
            raise ModelError(f"two different types are named {name}; rename one in TYPE_NAMES")
        self.structs[name] = earlier or struct
        return Type("struct", name=name)

    def _type(self, schema: Schema, name: str, is_request: bool, place: str) -> Type:
        if "$ref" in schema:  # a part of a document in documents.def, which names it
            name = schema["$ref"].rpartition("/")[2]
            schema = self._schemas[name]
        kind = schema.get("type", "value")
        if kind == "array":
            item = self._type(schema["items"], name, is_request, f"an item of {place}")
            return Type("list", item)
        if kind == "object" and "properties" in schema:
            return self._add_struct(name, name, schema, is_request, f"{place}.")
        if kind == "object":
            return Type("headers")
        if kind == "integer" and schema.get("maximum", 0) > SAFE_INTEGER_MAX:
            return Type("wide_integer")
        if kind not in ("string", "boolean", "integer", "value"):
            raise ModelError(f"{place} has the unsupported type {kind!r}")
        return Type(kind, words=tuple(schema.get("enum", ())))
