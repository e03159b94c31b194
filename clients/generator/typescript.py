"""Renders the model as TypeScript source."""

import dataclasses
import json
from typing import Iterable, Iterator

from comments import HEADER, WIDTH, wrap
from model import EFFECTS, ROUTE_FIELDS, Model, Struct, Type

SCALARS = {"string": "string", "boolean": "boolean", "integer": "number",
           "wide_integer": "number | bigint", "value": "unknown",
           "headers": "Record<string, string>"}

OPERATIONS_PREAMBLE = """\
/** The name of an operation, such as `lock.acquire`. */
export type Method = keyof Operations;

/** The properties that a client needs to route and retry a request. */
export interface OperationInfo {
  readonly effect: Effect;
  /** Whether the operation goes through the log. */
  readonly isWrite: boolean;
  readonly route: Route;
  /** The request fields that can hold the routing key: a string or a list. */
  readonly routeFields: readonly string[];
  /** Whether the request has the field `wait_ms`. */
  readonly waits: boolean;
}
"""
EFFECT_DOC = ("What an operation does to the data. `read` and `leader` write no log entry, but "
              "only the leader can serve `leader`. `grows` and `stores` add data.")
ROUTE_DOC = ("Selects the Raft group of a request. Any node serves `none`, group 0 serves `zero`, "
             "and all data groups serve `all`. The other routes select a group by `routeFields`.")


def comment(text: str, indent: str = "") -> list[str]:
    lines = wrap(text.replace("*/", "*\\/"), f"{indent} * ")
    single = f"{indent}/** {lines[0].removeprefix(f'{indent} * ')} */"
    if len(lines) == 1 and len(single) <= WIDTH:
        return [single]
    return [f"{indent}/**", *lines, f"{indent} */"]


def union(words: Iterable[str]) -> str:
    return " | ".join(map(json.dumps, words))


def type_name(kind: Type, is_request: bool) -> str:
    if kind.item is not None:
        return "readonly " * is_request + type_name(kind.item, is_request) + "[]"
    return kind.name or union(kind.words) or SCALARS[kind.kind]


def struct_lines(struct: Struct) -> Iterator[str]:
    yield from comment(struct.doc[0].upper() + struct.doc[1:])
    if not struct.fields:
        yield f"export type {struct.name} = Record<string, never>;"
        return
    yield f"export interface {struct.name} {{"
    for field in struct.fields:
        is_code = (struct.name, field.name) == ("Problem", "code")
        kind = "ErrorCode" if is_code else type_name(field.type, struct.is_request)
        if struct.is_request and not field.required and kind != "unknown":
            kind += " | undefined"
        yield from comment(field.doc, "  ")
        yield f"  {field.name}{'' if field.required else '?'}: {kind};"
    yield "}"


def camel_case(name: str) -> str:
    first, *rest = name.split("_")
    return first + "".join(map(str.capitalize, rest))


def topic_settings(model: Model) -> Iterator[str]:
    fields = [field for field in model.structs["QueueConfigureRequest"].fields
              if field.name != "topic"]
    renamed = tuple(dataclasses.replace(field, name=camel_case(field.name)) for field in fields)
    yield from struct_lines(Struct("TopicSettings", True, renamed, "the settings of a topic."))
    yield from ("", "/** The field of `queue.configure` for each setting. */",
                "export const topicSettingFields = {")
    yield from (f'  {camel_case(field.name)}: "{field.name}",' for field in fields)
    yield from ("} as const;", "")


def api(model: Model) -> Iterator[str]:
    yield from (HEADER, "", 'import type { ErrorCode } from "./errors";', "")
    for struct in model.structs.values():
        yield from struct_lines(struct)
        yield ""
    yield from topic_settings(model)
    yield "/** The request and response types of every public operation, by method name. */"
    yield "export interface Operations {"
    for one in model.operations:
        yield f'  "{one.method}": {{ request: {one.request}; response: {one.response} }};'
    yield from ("}", "")
    yield from (*comment(EFFECT_DOC), f"export type Effect = {union(EFFECTS)};", "")
    yield from (*comment(ROUTE_DOC), f"export type Route = {union(ROUTE_FIELDS)};", "")
    yield OPERATIONS_PREAMBLE
    yield "/** Every public operation, by method name. */"
    yield "export const operations: Readonly<Record<Method, OperationInfo>> = {"
    for one in model.operations:
        is_write = EFFECTS.index(one.effect) >= EFFECTS.index("write")
        yield f'  "{one.method}": {{'
        yield (f'    effect: "{one.effect}", isWrite: {json.dumps(is_write)}, '
               f'route: "{one.route}", routeFields: {json.dumps(one.route_fields)}, '
               f"waits: {json.dumps(one.waits)},")
        yield "  },"
    yield "};"


def errors(model: Model) -> Iterator[str]:
    yield from (HEADER, "", "/** A stable error code. */", "export type ErrorCode =")
    yield "\n".join(f'  | "{error.code}"' for error in model.errors) + ";"
    yield from ("", "/** The default properties of an error code. */",
                "export interface ErrorInfo {", "  readonly title: string;",
                "  readonly retryable: boolean;", "}", "",
                "/** Every error code. */",
                "export const errorCodes: Readonly<Record<ErrorCode, ErrorInfo>> = {")
    for error in model.errors:
        yield (f'  {error.code}: {{ title: "{error.title}", '
               f"retryable: {json.dumps(error.retryable)} }},")
    yield "};"
