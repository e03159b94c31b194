// Supplies the access token: a fixed one, or the current one from a file or a callback.

import { readFile } from "node:fs/promises";
import { RukunError } from "../errors";
import { invalid, outOfBounds } from "./arguments";
import { clearTimeout, setTimeout } from "./timers";

const TOKEN_BYTES_MAX = 255;
const FILE_BYTES_MAX = 4096;
const MAY_BE_SECRET = /^[^./].{15}/;

/** A token that can change. */
export interface TokenSource {
  read(): Promise<string>;
  /** What to do if a node rejects the token. */
  readonly advice: string;
}

export type Token = string | TokenSource | undefined;

/** Rejects with a RukunError that names the cause. */
export async function currentToken(token: Token): Promise<string | undefined> {
  return typeof token === "object" ? await token.read() : token;
}

/** Adds what the user can do to the message of a node that has rejected the token. */
export function withAdvice(why: string, token: Token): string {
  if (typeof token === "object") return `${why}; ${token.advice}`;
  return why.includes("RUKUN_TOKEN") ? why : `${why}; set RUKUN_TOKEN to a valid token`;
}

/** Removes a byte order mark and surrounding white space. No error quotes the text. */
function parse(field: string, text: string, origin: string): string {
  const bare = text.replace(/^\ufeff/, "");
  if (/[^ -~\t\r\n]/.test(bare)) {
    throw invalid(field,
      `${origin} has a control or non-ASCII character; save only the token, as UTF-8`);
  }
  const token = bare.trim();
  if (/\s|^[#"'`]|^RUKUN_TOKEN=/.test(token)) {
    throw invalid(field,
      `${origin} must contain exactly one token, without comments, quotes or a prefix`);
  }
  if (token.length > TOKEN_BYTES_MAX) {
    const error = field === "tokenFile" ? invalid : outOfBounds;
    throw error(field, `longer than ${TOKEN_BYTES_MAX} bytes; check ${origin}`);
  }
  return token;
}

function failure(field: string, what: string, cause: unknown): RukunError {
  const why = cause instanceof Error ? cause.message : String(cause);
  return new RukunError("invalid", `${field}: ${what}: ${why}`, { field, cause });
}

/** Concurrent connection attempts share one read. A read that hangs does not block later ones. */
function shared(field: string, limitMs: number, read: () => Promise<string>): TokenSource["read"] {
  let reading: Promise<string> | undefined;
  return () => {
    if (reading) return reading;
    let timer: NodeJS.Timeout;
    reading = new Promise<string>((resolve, reject) => {
      timer = setTimeout(() => reject(invalid(field, `no token within ${limitMs} ms`)), limitMs);
      timer.unref();
      read().then(resolve, reject);
    }).finally(() => {
      clearTimeout(timer);
      reading = undefined;
    });
    return reading;
  };
}

export function fixedToken(typed: string | undefined): string | undefined {
  return parse("token", typed ?? "", "RUKUN_TOKEN") || undefined;
}

export function fileToken(path: string, limitMs: number): TokenSource {
  const read = async (): Promise<string> => {
    // The error is not kept as the cause, because its path can be a misplaced token.
    const bytes = await readFile(path).catch((error: Error & { code?: string }) => {
      const why = MAY_BE_SECRET.test(path) ? `"***": ${error.code}` : `"${path}": ${error.message}`;
      throw invalid("tokenFile", `cannot read the token file ${why}`);
    });
    const origin = `the token file "${path}"`;
    if (bytes.length > FILE_BYTES_MAX) {
      throw invalid("tokenFile", `${origin} is larger than ${FILE_BYTES_MAX} bytes`);
    }
    if (["fffe", "feff"].includes(bytes.toString("hex", 0, 2))) {
      throw invalid("tokenFile", `${origin} is UTF-16; save it as UTF-8`);
    }
    const token = parse("tokenFile", bytes.toString("utf8"), origin);
    if (token === "") throw invalid("tokenFile", `${origin} is empty`);
    return token;
  };
  return { read: shared("tokenFile", limitMs, read), advice: `write a valid token to "${path}"` };
}

export function providedToken(provider: () => unknown, limitMs: number): TokenSource {
  const read = async (): Promise<string> => {
    let typed: unknown;
    try {
      typed = await provider();
    } catch (cause) {
      throw failure("tokenProvider", "the callback failed", cause);
    }
    if (typeof typed !== "string") {
      throw invalid("tokenProvider", `expected a string, got a value of type ${typeof typed}`);
    }
    const token = parse("tokenProvider", typed, "what the callback returns");
    if (token === "") throw invalid("tokenProvider", "the callback returned an empty token");
    return token;
  };
  return {
    read: shared("tokenProvider", limitMs, read), advice: "return a valid token from tokenProvider",
  };
}
