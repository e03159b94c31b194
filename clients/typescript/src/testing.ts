// The entry point "rukun/testing": a real node for the tests of programs that use Rukun.

import { ChildProcess, spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { get } from "node:http";
import { AddressInfo, createServer, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { Client, connect } from "./client";
import { now } from "./core/clock";
import type { ConnectOptions } from "./core/options";
import { delay } from "./core/timers";

const START_TIMEOUT_MS = 30_000;
/** Another process can take a port between choosing it and starting the node. */
const START_ATTEMPTS = 3;
/** The watchdog's input closes when the test process exits, however that happens. */
const WATCHDOG = 'read -r _; kill -9 "$0"; rm -rf "$1"';

export interface NodeOptions {
  /** The path of rukund. Default: the variable `RUKUND`, or else `rukund` in `PATH`. */
  program?: string;
}

async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer());
  try {
    await Promise.all(servers.map((server) => new Promise<void>((resolve, reject) => {
      server.once("error", reject).listen(0, "127.0.0.1", resolve);
    })));
    return servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

/** The shell's settings for Rukun belong to another cluster. */
function nodeEnvironment(): Record<string, string | undefined> {
  const inherited = Object.entries(process.env)
    .filter(([name]) => !/^(RUKUND?_|NOTIFY_SOCKET$)/.test(name));
  return { ...Object.fromEntries(inherited), RUKUND_BOOTSTRAP_WAIT_MS: "1" };
}

function isReady(http: string): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get(`http://${http}/readyz`, { agent: false, timeout: 1000 }, (response) => {
      response.resume();
      resolve(response.statusCode === 200);
    });
    request.on("timeout", () => request.destroy()).on("error", () => resolve(false));
  });
}

function hasExited(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

/** Resolves once the child runs. The child does not keep this process alive. */
function started(child: ChildProcess): Promise<ChildProcess> {
  child.unref();
  return new Promise((resolve, reject) => {
    child.once("spawn", () => resolve(child)).on("error", reject);
  });
}

async function kill(child: ChildProcess): Promise<void> {
  if (hasExited(child)) return;
  child.ref();
  await new Promise((resolve) => child.once("exit", resolve).kill("SIGKILL"));
}

/**
 * A single-node cluster on free ports, with a temporary data directory. It exits with the test
 * process, even if that process is killed.
 */
export class TestNode {
  /** The watchdog comes first, so that it is killed before the node's pid can be reused. */
  private children: ChildProcess[] = [];
  private readonly directory = mkdtempSync(join(tmpdir(), "rukun-"));
  /** The `host:port` of the HTTP API. */
  readonly http: string;
  /** The `host:port` of the RPC listener. */
  readonly rpc: string;
  private readonly peer: string;

  private constructor(private readonly program: string, addresses: string[]) {
    [this.http, this.rpc, this.peer] = addresses;
  }

  /** @see startNode */
  static async start(options: NodeOptions = {}): Promise<TestNode> {
    const program = options.program ?? (process.env.RUKUND || "rukund");
    for (let attempt = 1; ; attempt++) {
      const node = new TestNode(program, await freeAddresses(3));
      try {
        await node.run();
        return node;
      } catch (error) {
        await node.close();
        if (attempt === START_ATTEMPTS) throw error;
      }
    }
  }

  /** The value for `endpoints` or `RUKUN_ENDPOINTS`. It selects plaintext even if a CA is set. */
  get endpoint(): string {
    return `tcp://${this.rpc}`;
  }

  /** Returns a new client of this node, whatever the `RUKUN_*` variables say. */
  connect(options: ConnectOptions = {}): Promise<Client> {
    return connect({ endpoints: this.endpoint, token: "", cluster: "", ...options });
  }

  /** Restarts the node without data, at the same addresses. Open clients follow it after 2 s. */
  async clean(): Promise<void> {
    await this.stop();
    rmSync(join(this.directory, "data"), { recursive: true, force: true });
    await this.run();
  }

  /** Stops the node and deletes its data. */
  async close(): Promise<void> {
    await this.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Closes the node at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private async stop(): Promise<void> {
    for (const child of this.children.splice(0)) await kill(child);
  }

  private async run(): Promise<void> {
    const logPath = join(this.directory, "log");
    const server = await this.spawnServer(logPath);
    this.children = [server];
    const watchdog = await started(spawn("/bin/sh",
      ["-c", WATCHDOG, String(server.pid), this.directory],
      { stdio: ["pipe", "ignore", "ignore"], detached: true }));
    (watchdog.stdin as Socket).unref();
    this.children.unshift(watchdog);

    const deadline = now() + START_TIMEOUT_MS;
    while (!hasExited(server) && now() < deadline) {
      if (await isReady(this.http) && !hasExited(server)) return;
      await delay(5);
    }
    await this.stop();
    const log = readFileSync(logPath, "utf8").slice(-2000);
    throw new Error(`${this.program} failed to start:\n${log}`);
  }

  private async spawnServer(logPath: string): Promise<ChildProcess> {
    const log = openSync(logPath, "w");
    try {
      return await started(spawn(this.program, ["--data", join(this.directory, "data"),
        "--http", this.http, "--rpc", this.rpc, "--peer", this.peer],
      { stdio: ["ignore", log, log], env: nodeEnvironment() }));
    } catch (error) {
      throw new Error(`cannot run ${this.program} (${(error as Error).message}); ` +
        "put rukund in PATH, or set RUKUND to its path");
    } finally {
      closeSync(log);
    }
  }
}

/** Starts a node and resolves when it is ready for requests. */
export function startNode(options: NodeOptions = {}): Promise<TestNode> {
  return TestNode.start(options);
}
