// A scripted RPC node, for protocol cases that a real node produces only by chance.

import { AddressInfo, createServer, Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, connect, ConnectOptions } from "../src";
import { encode } from "../src/msgpack/encode";
import { FrameReader } from "../src/msgpack/frames";

export type Fields = Record<string, unknown>;

/** The part of a test's context that the helpers use. */
export interface TestContext {
  after(cleanup: () => unknown): void;
}

export interface Request {
  id: number;
  method: string;
  fields: Fields;
  socket: Socket;
  reply(result: Fields): void;
  fail(code: string, extra?: Fields): void;
}

export class FakeNode {
  /** A request without a handler gets no response. */
  readonly handlers: Record<string, ((request: Request) => void) | undefined> = {
    "hello": ({ reply }) => reply({
      ...this.document(), node: this.name, events: true, message_bytes: 1 << 20,
    }),
    "cluster.info": ({ reply }) => reply(this.document()),
    "lock.info": ({ reply }) => reply({ holders: [], waiters: [] }),
    "events": ({ reply }) => reply({ position: "a:0=1", gap: false }),
    "session.open": ({ fields, reply }) => reply({ session: `s${++this.sessions}`, ...fields }),
    "session.keepalive": ({ reply }) => reply({ ok: true }),
    "session.close": ({ reply }) => reply({ closed: true }),
  };
  readonly requests: Request[] = [];
  readonly notifications: { method: string; parameter: unknown }[] = [];
  readonly sockets = new Set<Socket>();
  /** A frozen node accepts connections and requests, but responds to nothing. */
  isFrozen = false;
  /** The number of connections that the node has dropped while it was down. */
  dropped = 0;
  private isDown = false;
  cluster = "fake";
  restoredAt: number | undefined;
  quorum = true;
  leader = "n1";
  term = 1;
  /** The addresses that the node advertises, by name. */
  members: Record<string, string> = {};
  private sessions = 0;
  private readonly server = createServer((socket) => this.accept(socket));

  private constructor(readonly name: string) {}

  static async start(t: TestContext, count: number): Promise<FakeNode[]> {
    const nodes = Array.from({ length: count }, (_, i) => new FakeNode(`n${i + 1}`));
    for (const node of nodes) {
      await new Promise<void>((resolve) => node.server.listen(0, "127.0.0.1", resolve));
    }
    const members = Object.fromEntries(nodes.map((node) => [node.name, node.address]));
    for (const node of nodes) node.members = members;
    t.after(() => {
      for (const node of nodes) {
        node.server.close();
        node.disconnect();
      }
    });
    return nodes;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  async connect(t: TestContext, options: ConnectOptions = {}): Promise<Client> {
    const client = await connect({ endpoints: `tcp://${this.address}`, token: "", ...options });
    t.after(() => client.close());
    return client;
  }

  received(method: string): Request[] {
    return this.requests.filter((request) => request.method === method);
  }

  /** Waits for the request with this method and index. */
  async next(method: string, index = 0): Promise<Request> {
    await until(() => this.received(method).length > index);
    return this.received(method)[index];
  }

  emit(event: Fields): void {
    for (const socket of this.sockets) socket.write(encode([2, "event", [event]]).bytes);
  }

  disconnect(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  /** Closes all connections, and drops new ones until `up`. */
  down(): void {
    this.isDown = true;
    this.disconnect();
  }

  up(): void {
    this.isDown = false;
  }

  document(): Fields {
    return {
      cluster: this.cluster,
      restored_at: this.restoredAt,
      quorum: this.quorum,
      members_version: 1,
      nodes: Object.entries(this.members).map(([name, rpc]) => ({ name, rpc, up: true })),
      groups: [0, 1].map((id) => ({ id, term: this.term, leader: this.leader })),
      slots: [[0, 4095, 1]],
    };
  }

  accept(socket: Socket): void {
    if (this.isDown) {
      this.dropped++;
      socket.resetAndDestroy();
      return;
    }
    const reader = new FrameReader();
    this.sockets.add(socket);
    socket.setNoDelay(true)
      .on("error", () => socket.destroy())
      .on("close", () => this.sockets.delete(socket))
      .once("data", (first) => {
        // HTTP, or the TLS handshake of another test whose server had this port, is no request.
        if (first[0] !== 0x94) {
          socket.destroy();
          return;
        }
        const read = (chunk: Buffer): void =>
          reader.push(chunk, (frame) => this.receive(socket, frame as unknown[]));
        read(first);
        socket.on("data", read);
      });
  }

  private receive(socket: Socket, frame: unknown[]): void {
    if (frame[0] === 2) {
      const [, method, [parameter]] = frame as [2, string, [unknown]];
      this.notifications.push({ method, parameter });
      return;
    }
    const [, id, method, [fields]] = frame as [0, number, string, [Fields]];
    const request: Request = {
      id, method, fields, socket,
      reply: (result) => socket.write(encode([1, id, null, result]).bytes),
      fail: (code, extra) =>
        socket.write(encode([1, id, { code, outcome: "not_done", ...extra }, null]).bytes),
    };
    this.requests.push(request);
    if (!this.isFrozen) this.handlers[method]?.(request);
  }
}

export async function until(condition: () => boolean): Promise<void> {
  const deadline = Date.now() + 20_000;
  while (!condition()) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${condition}`);
    await sleep(2);
  }
}

/** Stops the event loop, as a long computation or a paused process would. */
export function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
