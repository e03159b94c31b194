"""Renders the model as Go source, formatted as gofmt would format it."""

from typing import Iterator

from comments import HEADER, wrap
from model import EFFECTS, ROUTE_FIELDS, Field, Model, Struct, Type

INITIALISMS = {"id": "ID", "ids": "IDs", "ttl": "TTL", "ok": "OK", "http": "HTTP", "rpc": "RPC",
               "io": "IO", "sqs": "SQS", "json": "JSON"}
ERROR_NAMES = {"held": "LockHeld", "lost": "LockLost"}
SCALARS = {"string": "string", "boolean": "bool", "integer": "int64", "wide_integer": "int64",
           "headers": "map[string]string"}

OPERATIONS_PREAMBLE = """\
// Request is implemented by the request type of every operation.
type Request interface {
\t// Method returns the name of the operation, such as "lock.acquire".
\tMethod() string
}

// Ptr returns a pointer to v. Use it for optional fields where zero differs from absent.
func Ptr[T any](v T) *T { return &v }

// Operation has the properties that a client needs to route and retry a request.
type Operation struct {
\t// Effect is what the operation does to the data.
\tEffect Effect
\t// Route selects the Raft group that serves the request.
\tRoute Route
\t// RouteFields are the request fields that can hold the routing key: a string or a list.
\tRouteFields []string
\t// Waits reports whether the request has the field wait_ms.
\tWaits bool
}

// Effect is what an operation does to the data. EffectRead and EffectLeader write no log entry,
// but only the leader can serve EffectLeader. EffectGrows and EffectStores add data.
type Effect uint8

// IsWrite reports whether the operation goes through the log.
func (e Effect) IsWrite() bool { return e >= EffectWrite }

// Route selects the Raft group of a request. Any node serves RouteNone, group 0 serves RouteZero,
// and all data groups serve RouteAll. The other routes select a group by RouteFields.
type Route uint8
"""


def identifier(name: str) -> str:
    return "".join(INITIALISMS.get(word, word.capitalize()) for word in name.split("_"))


def type_name(kind: Type, is_request: bool) -> str:
    if kind.item is not None:
        return "[]" + type_name(kind.item, is_request)
    if kind.kind == "value":
        return "any" if is_request else "Value"
    return kind.name or SCALARS[kind.kind]


def field_lines(field: Field, is_request: bool) -> Iterator[str]:
    doc = field.doc
    if field.type.words and is_request:
        doc += " Values: " + ", ".join(f"`{word}`" for word in field.type.words) + "."
    is_pointer = field.zero_is_distinct or field.type.kind == "struct" and not field.required
    kind = "*" * is_pointer + type_name(field.type, is_request)
    tag = field.name if field.required else field.name + ",omitempty"
    yield from wrap(doc, "\t// ")
    yield f'\t{identifier(field.name)} {kind} `msgpack:"{tag}"`'


def struct_lines(struct: Struct) -> Iterator[str]:
    yield from wrap(f"{struct.name} is {struct.doc}", "// ")
    yield f"type {struct.name} struct" + (" {" if struct.fields else "{}")
    for field in struct.fields:
        yield from field_lines(field, struct.is_request)
    if struct.fields:
        yield "}"


def types(model: Model) -> Iterator[str]:
    methods = {operation.request: operation.method for operation in model.operations}
    yield from (HEADER, "", "package api")
    for struct in model.structs.values():
        yield ""
        yield from struct_lines(struct)
        if method := methods.get(struct.name):
            yield from ("", f'// Method returns "{method}".',
                        f'func ({struct.name}) Method() string {{ return "{method}" }}')


def constants(kind: str, words: tuple[str, ...]) -> Iterator[str]:
    yield from (f"// The values of {kind}.", "const (")
    yield f"\t{kind}{identifier(words[0])} {kind} = iota"
    yield from (f"\t{kind}{identifier(word)}" for word in words[1:])
    yield from (")", "")


def operations(model: Model) -> Iterator[str]:
    yield from (HEADER, "", "package api", "", OPERATIONS_PREAMBLE)
    yield from constants("Effect", EFFECTS)
    yield from constants("Route", tuple(ROUTE_FIELDS))
    yield "// Operations has every public operation, by method name. Do not modify it."
    yield "var Operations = map[string]Operation{"
    width = max(len(operation.method) for operation in model.operations) + len('"":')
    for operation in model.operations:
        parts = [f"Effect: Effect{identifier(operation.effect)}",
                 f"Route: Route{identifier(operation.route)}"]
        if operation.route_fields:
            names = ", ".join(f'"{name}"' for name in operation.route_fields)
            parts.append(f"RouteFields: []string{{{names}}}")
        if operation.waits:
            parts.append("Waits: true")
        key = f'"{operation.method}":'
        yield f"\t{key:{width}} {{{', '.join(parts)}}},"
    yield "}"


def errors(model: Model) -> Iterator[str]:
    names = {error.code: "Err" + (ERROR_NAMES.get(error.code) or identifier(error.code))
             for error in model.errors}
    yield from (HEADER, "", "package rukun", "",
                "// Code is a stable error code. Each constant is a target for errors.Is.",
                "type Code string", "", "// The error codes.", "const (")
    for error in model.errors:
        yield f"\t// {names[error.code]}: {error.title}."
        yield f'\t{names[error.code]} Code = "{error.code}"'
    yield from (")", "", "// codeInfo has the default properties of an error code.",
                "type codeInfo struct {", "\ttitle     string", "\tretryable bool", "}", "",
                "var codeTable = map[Code]codeInfo{")
    width = max(map(len, names.values())) + len(":")
    for error in model.errors:
        key = names[error.code] + ":"
        yield f'\t{key:{width}} {{"{error.title}", {str(error.retryable).lower()}}},'
    yield "}"
