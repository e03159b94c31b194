// Formats any thrown value as a failure reason that the node accepts.

import { inspect } from "node:util";
import { isNativeError } from "node:util/types";

import { maskSecrets } from "../errors";

const REASON_BYTES = 1024;
const SUMMARY_BYTES = 512;
const CAUSE_BYTES = 192;

/** Masks tokens, replaces NUL and lone surrogates, and cuts the text to `size` bytes of UTF-8. */
function fit(text: string, size: number): string {
  const bytes = Buffer.from(maskSecrets(text.slice(0, 2 * size)).replaceAll("\0", "\\x00"));
  if (bytes.length <= size) return bytes.toString();
  let end = size - "...".length;
  while ((bytes[end] & 0xc0) === 0x80) end--;
  return `${bytes.toString("utf8", 0, end)}...`;
}

function isError(value: unknown): value is Error {
  return isNativeError(value) || value instanceof Error;
}

function summary(thrown: unknown): string {
  if (!isError(thrown)) return inspect(thrown, { depth: 1, breakLength: Infinity });
  return thrown.message ? `${thrown.name}: ${thrown.message}` : String(thrown.name);
}

/** The error comes first, because tables show only the first line. Stack frames fill the rest. */
function describe(thrown: unknown): string {
  let text = fit(summary(thrown), SUMMARY_BYTES);
  if (!isError(thrown)) return text;
  const cause: unknown = thrown instanceof AggregateError ? thrown.errors[0] : thrown.cause;
  if (cause !== undefined) text += `\nCaused by ${fit(summary(cause), CAUSE_BYTES)}`;
  for (const frame of thrown.stack?.match(/^ {4}at .*$/gm) ?? []) {
    const longer = `${text}\n${fit(frame, 256)}`;
    if (Buffer.byteLength(longer) > REASON_BYTES) break;
    text = longer;
  }
  return text;
}

/** Never throws, because the nack matters more than its reason. */
export function reasonText(reason: unknown): string | undefined {
  if (reason === undefined || reason === "") return undefined;
  try {
    return (typeof reason === "string" ? fit(reason, REASON_BYTES) : describe(reason)) || undefined;
  } catch {
    return "the error could not be formatted";
  }
}
