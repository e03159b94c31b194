// Parses the list of node addresses.

import { connect, isIPv4, isIPv6 } from "node:net";
import { invalid } from "../core/arguments";
import { setImmediate } from "../core/timers";

export type Protocol = "rpc" | "http";

export interface Endpoint {
  /** `host:port`, or `[host]:port` for IPv6. */
  address: string;
  /** The protocol to try first. */
  protocol: Protocol;
  /** Undefined if the endpoint has no scheme. */
  tls: boolean | undefined;
}

const ENDPOINTS_MAX = 32;
const PORTS: Record<Protocol, number> = { rpc: 7500, http: 7400 };
const DEVELOPMENT_PORTS = [7501, 7502, 7503];
const PROBE_MS = 200;
const SCHEMES = new Map<string, [Protocol, boolean]>([
  ["tcp", ["rpc", false]], ["tls", ["rpc", true]],
  ["http", ["http", false]], ["https", ["http", true]],
]);
/** Includes the quotes and invisible characters that come with copying from a document. */
const SEPARATORS = /[\s,;"'`\u200b\u2018\u2019\u201c\u201d]+/;
const HOST_NAME = /^[\w-]{1,63}(\.[\w-]{1,63})*\.?$/;

function isHost(host: string): boolean {
  return /^[\d.]*$/.test(host) ? isIPv4(host) : host.length <= 253 && HOST_NAME.test(host);
}

function isPort(port: string): boolean {
  return /^\d{1,5}$/.test(port) && Number(port) >= 1 && Number(port) <= 65535;
}

/** Returns the host and the port, or undefined if the host is not valid. */
function splitAuthority(authority: string): [string, string?] | undefined {
  const bracketed = /^\[(.*)\](?::(.*))?$/.exec(authority);
  if (bracketed) return isIPv6(bracketed[1]) ? [bracketed[1], bracketed[2]] : undefined;
  const colon = authority.lastIndexOf(":");
  if (colon < 0) return isHost(authority) ? [authority] : undefined;
  const host = authority.slice(0, colon);
  const port = authority.slice(colon + 1);
  if (!host.includes(":")) return isHost(host) ? [host, port] : undefined;
  // Without brackets, the last group of an IPv6 address is a port only if it looks like one.
  if (port.length >= 4 && isPort(port) && isIPv6(host)) return [host, port];
  return isIPv6(authority) ? [authority] : undefined;
}

function parseEndpoint(typed: string): Endpoint {
  const reject = (why: string): Error => invalid("endpoints", `"${typed.slice(0, 64)}" ${why}`);
  const [, schemeName, authority, path] = /^(?:(.*?):\/\/)?([^/]*)(.*)$/.exec(typed) ?? [];
  const scheme = schemeName === undefined ? undefined : SCHEMES.get(schemeName.toLowerCase());
  if (schemeName !== undefined && !scheme) {
    throw reject("has an unknown scheme; use tcp://, tls://, http:// or https://");
  }
  if (/[^/]/.test(path)) throw reject("must not contain a path");
  if (/^($|:(?!:))/.test(authority)) throw reject("has no host");
  const parts = splitAuthority(authority);
  if (!parts) throw reject("is not a valid address; use host:port or http://host:port");
  const [host, typedPort] = parts;
  if (typedPort !== undefined && !isPort(typedPort)) {
    throw reject("has an invalid port; use 1 to 65535");
  }
  // A single word is more often a mistake than a host.
  if (typedPort === undefined && !scheme && !/[.:]|^localhost$/i.test(host)) {
    throw reject(`has no port; try ${host.slice(0, 40)}:${PORTS.rpc}`);
  }
  const port = Number(typedPort ?? PORTS[scheme?.[0] ?? "rpc"]);
  return {
    address: host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`,
    protocol: scheme?.[0] ?? (port === PORTS.http ? "http" : "rpc"),
    tls: scheme?.[1],
  };
}

export function parseEndpoints(list: string): Endpoint[] {
  const items = list.split(SEPARATORS).filter((item) => item !== "");
  if (items.length === 0) {
    throw invalid("endpoints", "the list is empty; set RUKUN_ENDPOINTS to host:port");
  }
  if (items.length > ENDPOINTS_MAX) {
    throw invalid("endpoints", `got ${items.length}, but at most ${ENDPOINTS_MAX} are allowed`);
  }
  return items.map(parseEndpoint);
}

export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(":");
  return {
    host: address.slice(0, colon).replace(/^\[(.*)\]$/, "$1"),
    port: Number(address.slice(colon + 1)),
  };
}

/** Whether a process has this loopback port. One with a full backlog does not respond. */
export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const finish = (result: boolean): void => {
      socket.destroy();
      resolve(result);
    };
    const socket = connect({ host: "127.0.0.1", port, timeout: PROBE_MS })
      .on("connect", () => finish(true))
      .on("error", () => finish(false))
      .on("timeout", () => setImmediate(finish, true));
  });
}

/** The default port, or the ports of the development cluster if only those are in use. */
export async function defaultEndpoints(probe = isListening): Promise<Endpoint[]> {
  const isDevelopment = !await probe(PORTS.rpc) &&
    (await Promise.all(DEVELOPMENT_PORTS.map(probe))).includes(true);
  return (isDevelopment ? DEVELOPMENT_PORTS : [PORTS.rpc])
    .map((port) => parseEndpoint(`127.0.0.1:${port}`));
}
