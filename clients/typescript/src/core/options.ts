// The options of `connect`, and the environment variables behind them.

import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { basename } from "node:path";
import { Endpoint, parseEndpoints } from "../net/endpoints";
import { checkOptions, checkSignal, invalid, milliseconds, outOfBounds, text } from "./arguments";
import { WAIT_MAX_MS } from "./core";

/** An option overrides its environment variable. */
export interface ConnectOptions {
  /** Node addresses. One is enough. Default: `RUKUN_ENDPOINTS`, or else `127.0.0.1:7500`. */
  endpoints?: string | readonly string[] | undefined;
  /** The access token. Default: `RUKUN_TOKEN`. */
  token?: string | undefined;
  /** The CA certificates to trust, as a path or PEM text. Default: `RUKUN_CA`, or else Node's. */
  ca?: string | undefined;
  /** The client certificate for mTLS, as a path or PEM text. Default: `RUKUN_CERT`. */
  cert?: string | undefined;
  /** The key of `cert`, unless `cert` includes it. Default: `RUKUN_KEY`. */
  key?: string | undefined;
  /** The time limit of connecting, and of each call in addition to its wait. Default: 10000. */
  deadlineMs?: number | undefined;
  /** How long locks outlive a crashed, blocked or partitioned client. Default: 10000. */
  sessionTtlMs?: number | undefined;
  /** Identifies the client to operators. Default: the program's name and its PID. */
  name?: string | undefined;
  /** Cancels connecting. It has no effect afterwards. */
  signal?: AbortSignal | undefined;
}

/** Each is a path or PEM text. */
export interface TlsSources {
  ca: string | undefined;
  cert: string | undefined;
  key: string | undefined;
}

export interface Settings {
  /** The client's part of each request ID. */
  id: string;
  name: string;
  sessionName: string;
  /** Empty if the user gave none. */
  endpoints: Endpoint[];
  token: string | undefined;
  /** Undefined for plaintext. */
  tls: TlsSources | undefined;
  deadlineMs: number;
  sessionTtlMs: number;
}

type Environment = Readonly<Record<string, string | undefined>>;

const OPTIONS = new Set(
  ["endpoints", "token", "ca", "cert", "key", "deadlineMs", "sessionTtlMs", "name", "signal"]);
const TOKEN_BYTES_MAX = 255;
const NAME_BYTES_MAX = 127;
/** What surrounds a token that was pasted from a header or a shell script. */
const TOKEN_PREFIX = /^(?:[\s"'`]|Authorization:|Bearer |export |set |RUKUN_TOKEN=)+/i;
const TOKEN_SUFFIX = /[\s"'`]+$/;

/** An empty option counts as "none", and still overrides the variable. */
function given(name: string, option: unknown, variable: string | undefined): string | undefined {
  if (option !== undefined && typeof option !== "string") {
    // The message omits the value, which may be a secret.
    throw invalid(name, ArrayBuffer.isView(option) ? "expected a string, got bytes; call toString()" :
      `expected a string, got ${option === null ? "null" : `a value of type ${typeof option}`}`);
  }
  return (option ?? variable) || undefined;
}

function readToken(options: ConnectOptions, environment: Environment): string | undefined {
  const token = given("token", options.token, environment.RUKUN_TOKEN)
    ?.replace(TOKEN_PREFIX, "").replace(TOKEN_SUFFIX, "");
  if (!token) return undefined;
  if (token.length > TOKEN_BYTES_MAX) {
    throw outOfBounds("token", `longer than ${TOKEN_BYTES_MAX} bytes; check RUKUN_TOKEN`);
  }
  return token;
}

function readTls(
  options: ConnectOptions, environment: Environment, endpoints: Endpoint[],
): TlsSources | undefined {
  const sources = {
    ca: given("ca", options.ca, environment.RUKUN_CA),
    cert: given("cert", options.cert, environment.RUKUN_CERT),
    key: given("key", options.key, environment.RUKUN_KEY),
  };
  const wantsTls = endpoints.some((endpoint) => endpoint.tls === true);
  const wantsPlaintext = endpoints.some((endpoint) => endpoint.tls === false);
  if (wantsTls && wantsPlaintext) {
    throw invalid("endpoints",
      "cannot mix TLS (tls://, https://) and plaintext (tcp://, http://)");
  }
  return wantsTls || (!wantsPlaintext && sources.ca !== undefined) ? sources : undefined;
}

export function readSettings(options: ConnectOptions, environment: Environment): Settings {
  checkOptions(options, OPTIONS);
  checkSignal(options.signal);
  const list = given("endpoints",
    Array.isArray(options.endpoints) ? `${options.endpoints.join()},` : options.endpoints,
    environment.RUKUN_ENDPOINTS);
  const endpoints = list === undefined ? [] : parseEndpoints(list);
  const script = [...basename(process.argv[1] ?? "node")].slice(0, 28).join("");
  const program = `${script}.${process.pid}`;
  const origin = `${program}@${hostname()}`;
  const name = options.name === undefined ? undefined :
    text("name", options.name, 1, NAME_BYTES_MAX);
  return {
    id: `c${randomBytes(8).toString("hex")}`,
    name: name ?? program,
    sessionName: name === undefined ? origin : `${name} (${origin})`,
    endpoints,
    token: readToken(options, environment),
    tls: readTls(options, environment, endpoints),
    deadlineMs: milliseconds("deadlineMs", options.deadlineMs ?? 10_000, 1, WAIT_MAX_MS),
    sessionTtlMs: milliseconds("sessionTtlMs", options.sessionTtlMs ?? 10_000, 1000, 3_600_000),
  };
}
