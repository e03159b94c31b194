// The options of `connect`, and the environment variables behind them.

import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { basename } from "node:path";
import { Endpoint, parseEndpoints } from "../net/endpoints";
import { checkOptions, checkSignal, describe, invalid, milliseconds, text } from "./arguments";
import { WAIT_MAX_MS } from "./core";
import type { CallReport, Hook, StateChange } from "./hooks";
import { fileToken, fixedToken, providedToken, Token } from "./token";

/** An option overrides its environment variable. */
export interface ConnectOptions {
  /** Node addresses. One is enough. Default: `RUKUN_ENDPOINTS`, or else `127.0.0.1:7500`. */
  endpoints?: string | readonly string[] | undefined;
  /** The ID of the only cluster to use, apart from its restores. Default: `RUKUN_CLUSTER`. */
  cluster?: string | undefined;
  /** The access token. Default: `RUKUN_TOKEN`. */
  token?: string | undefined;
  /**
   * A file with the access token. The client reads it for every connection attempt, and when a
   * node rejects the token. Default: `RUKUN_TOKEN_FILE`, if there is no other token.
   */
  tokenFile?: string | undefined;
  /** Returns the current access token. The client calls it whenever it would read `tokenFile`. */
  tokenProvider?: (() => string | PromiseLike<string>) | undefined;
  /** The CA certificates to trust, as a path or PEM text. Default: `RUKUN_CA`, or else Node's. */
  ca?: string | undefined;
  /** The client certificate, as a path or PEM text. It turns TLS on. Default: `RUKUN_CERT`. */
  cert?: string | undefined;
  /** The key of `cert`, unless `cert` includes it. Default: `RUKUN_KEY`. */
  key?: string | undefined;
  /** The time limit of connecting, and of each call in addition to its wait. Default: 10000. */
  deadlineMs?: number | undefined;
  /** How long locks outlive a crashed, blocked or partitioned client. Default: 10000. */
  sessionTtlMs?: number | undefined;
  /** Identifies the client to operators. Default: the program's name and its PID. */
  name?: string | undefined;
  /** Returns the client at once and connects in the background, even if the cluster is down. */
  lazy?: boolean | undefined;
  /** Cache reads need no quorum, and can miss the writes of other clients. */
  staleReads?: boolean | undefined;
  /** Receives each change of `client.state`, and each switch to another cluster. */
  onStateChange?: ((change: StateChange) => unknown) | undefined;
  /** Receives each finished call, in the async context of its caller. */
  onCall?: ((call: CallReport) => unknown) | undefined;
  /**
   * Adds headers, such as a trace context, to each message that the client publishes. It runs in
   * the async context of the caller. A message's own headers take precedence.
   */
  injectHeaders?: ((headers: Record<string, string>) => void) | undefined;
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
  /** Undefined if any cluster is allowed. */
  cluster: string | undefined;
  token: Token;
  /** Undefined for plaintext. */
  tls: TlsSources | undefined;
  deadlineMs: number;
  sessionTtlMs: number;
  isLazy: boolean;
  hasStaleReads: boolean;
  onStateChange: Hook<StateChange> | undefined;
  onCall: Hook<CallReport> | undefined;
  injectHeaders: ConnectOptions["injectHeaders"];
}

type Environment = Readonly<Record<string, string | undefined>>;

const OPTIONS = new Set([
  "endpoints", "token", "tokenFile", "tokenProvider", "ca", "cert", "key", "deadlineMs",
  "sessionTtlMs", "name", "lazy", "onStateChange", "onCall", "signal", "cluster", "staleReads",
  "injectHeaders",
]);
const NAME_BYTES_MAX = 127;

/** An empty option counts as "none", and still overrides the variable. */
function given(name: string, option: unknown, variable: string | undefined): string | undefined {
  if (option !== undefined && typeof option !== "string") {
    // The message omits the value, which may be a secret.
    throw invalid(name, ArrayBuffer.isView(option) ? "expected a string, got bytes; call toString()" :
      `expected a string, got ${option === null ? "null" : `a value of type ${typeof option}`}`);
  }
  return (option ?? variable) || undefined;
}

function callback<F>(name: string, option: F): F {
  if (option === undefined || typeof option === "function") return option;
  throw invalid(name, `expected a function, got a value of type ${typeof option}`);
}

function readToken(options: ConnectOptions, environment: Environment, limitMs: number): Token {
  const token = given("token", options.token, undefined);
  const file = given("tokenFile", options.tokenFile, undefined);
  const provider = callback("tokenProvider", options.tokenProvider);
  if ([token, file, provider].filter(Boolean).length > 1) {
    throw invalid("token", "pass only one of token, tokenFile and tokenProvider");
  }
  if (provider) return providedToken(provider, limitMs);
  if (file) return fileToken(file, limitMs);
  if (options.token !== undefined) return fixedToken(token);
  const path = options.tokenFile ?? environment.RUKUN_TOKEN_FILE;
  return path && !environment.RUKUN_TOKEN?.trim() ?
    fileToken(path, limitMs) : fixedToken(environment.RUKUN_TOKEN);
}

function readCluster(options: ConnectOptions, environment: Environment): string | undefined {
  const id = given("cluster", options.cluster, environment.RUKUN_CLUSTER);
  if (id === undefined || /^[0-9a-f]{32}$/.test(id)) return id;
  throw invalid("cluster", "expected the 32 lowercase hex digits of the ID that " +
    "rukun cluster info shows; check RUKUN_CLUSTER");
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
  const hasFiles = Object.values(sources).some((source) => source !== undefined);
  return wantsTls || (!wantsPlaintext && hasFiles) ? sources : undefined;
}

export function readSettings(options: ConnectOptions, environment: Environment): Settings {
  checkOptions(options, OPTIONS);
  checkSignal(options.signal);
  if (options.endpoints === "") throw invalid("endpoints", "is empty; omit it for the default");
  const list = given("endpoints",
    Array.isArray(options.endpoints) ? `${options.endpoints.join()},` : options.endpoints,
    environment.RUKUN_ENDPOINTS);
  const endpoints = list === undefined ? [] : parseEndpoints(list);
  const script = [...basename(process.argv[1] ?? "node")].slice(0, 28).join("");
  const program = `${script}.${process.pid}`;
  const origin = `${program}@${hostname()}`;
  const name = options.name === undefined ? undefined :
    text("name", options.name, 1, NAME_BYTES_MAX);
  const deadlineMs = milliseconds("deadlineMs", options.deadlineMs ?? 10_000, 1, WAIT_MAX_MS);
  const { lazy = false, staleReads = false } = options;
  if (typeof lazy !== "boolean") throw invalid("lazy", `expected a boolean, got ${describe(lazy)}`);
  if (typeof staleReads !== "boolean") {
    throw invalid("staleReads", `expected a boolean, got ${describe(staleReads)}`);
  }
  return {
    id: `c${randomBytes(8).toString("hex")}`,
    name: name ?? program,
    sessionName: name === undefined ? origin : `${name} (${origin})`,
    endpoints,
    cluster: readCluster(options, environment),
    token: readToken(options, environment, deadlineMs),
    tls: readTls(options, environment, endpoints),
    deadlineMs,
    sessionTtlMs: milliseconds("sessionTtlMs", options.sessionTtlMs ?? 10_000, 1000, 3_600_000),
    isLazy: lazy,
    hasStaleReads: staleReads,
    onStateChange: callback("onStateChange", options.onStateChange),
    onCall: callback("onCall", options.onCall),
    injectHeaders: callback("injectHeaders", options.injectHeaders),
  };
}
