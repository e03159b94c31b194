// Discovers the cluster, keeps the topology and the client's health current, and picks the
// connection for each call. clients/c/src/topology/topology.h has the rules.

import { problemText, RukunError } from "../errors";
import type { Problem } from "../generated/api";
import type { Connection } from "../net/connection";
import { Dialer, DialError } from "../net/dialer";
import { DialFailure, Link, LinkOwner } from "../net/link";
import { Credentials } from "../net/tls";
import type { Call } from "./call";
import { Alarm, now } from "./clock";
import { ClusterDocument, reportsQuorum } from "./document";
import { Health } from "./health";
import type { StateChange } from "./hooks";
import type { Settings } from "./options";
import { Succession } from "./succession";
import { timing } from "./timing";
import { currentToken, withAdvice } from "./token";
import { Topology } from "./topology";

/** The range of the time between refreshes of the topology while in trouble. */
const REFRESH_FIRST_MS = 40;
const REFRESH_TROUBLED_MS = 500;
const REFRESH_GROWTH = 1.5;
/** If the leader is unreachable for this long, another node forwards the requests. */
const FORWARD_AFTER_MS = 500;
const REFRESH_FORWARDING_MS = 1000;

export interface CallHandler {
  /** Retained while the application waits for something. */
  readonly anchor: { readonly isRetained: boolean };
  onResponse(call: Call, problem: Problem | undefined, result: unknown, from: Connection): void;
  onConnectionLost(call: Call, why: string): void;
  onUnauthorized(why: string): void;
  onStateChange(change: StateChange): void;
  /** The client has left its cluster for another one. */
  onSwitch(why: string): void;
  /** The topology or the set of connections has changed. */
  onChange(): void;
}

export interface EventHandler {
  onEvent(event: Record<string, unknown>, from: Connection): void;
  /** The topology or the set of connections has changed. */
  onChange(): void;
  /** The client has left its cluster for another one. */
  onSwitch(why: string): void;
}

export class Cluster implements LinkOwner {
  readonly topology = new Topology<Link>((document, from) => this.admit(document, from));
  readonly health: Health;
  readonly dialer: Dialer;
  events: EventHandler | undefined;
  /** Why the last connection attempt failed. */
  lastFailure: string | undefined;
  private hasMismatch = false;
  private readonly succession: Succession;
  private readonly links = new Map<string, Link>();
  /** The connected links. Each refresh starts the order at another one. */
  private ready: Link[] = [];
  /** A connected link for each node, by the name in its `hello` response. */
  private readonly linkByNode = new Map<string, Link>();
  private readonly refresher = new Alarm((time) => this.refresh(time));
  private pauseMs = REFRESH_FIRST_MS;
  /** The connections with a `cluster.info` request in flight. */
  private readonly asking = new WeakSet<Connection>();
  private rotation = 0;
  private isInDoubt = false;
  private isClosed = false;
  private opening: { resolve(): void; reject(error: RukunError): void } | undefined;

  constructor(readonly settings: Settings, private readonly calls: CallHandler) {
    this.dialer = new Dialer(settings.tls && new Credentials(settings.tls));
    this.health = new Health((state, reason, isSwitch) => calls.onStateChange(
      { state, reason, clusterId: this.topology.cluster || undefined, isSwitch }));
    this.succession = new Succession(
      settings.endpoints.map(({ address }) => address), settings.cluster);
    for (const { address, protocol } of settings.endpoints) {
      Object.assign(this.linkTo(address), { protocol, isEndpoint: true });
    }
  }

  /** Starts to connect in the background. */
  start(): void {
    this.refresh(now());
  }

  /** Starts, and resolves once the topology is known. Rejects only if retrying is pointless. */
  open(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.opening = { resolve, reject };
      this.start();
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.health.close();
    this.refresher.stop();
    for (const link of this.links.values()) link.close();
    await this.dialer.close();
  }

  get connections(): Connection[] {
    return [...this.links.values()].flatMap((link) => link.family)
      .flatMap(({ connection }) => connection ?? []);
  }

  /** A connection to the leader of a group, if one is open. */
  leaderConnection(group: number): Connection | undefined {
    const leader = this.topology.leaderOf(group);
    return leader && this.linkByNode.get(leader.name)?.connection;
  }

  /** Returns the connection for the call's next attempt, or undefined if it has to wait. */
  route(call: Call, time: number): Connection | undefined {
    call.group = call.info.route === "zero" ? 0 : call.slots && this.topology.groupOf(call.slots);
    const leader = call.group === undefined ? undefined : this.topology.leaderOf(call.group);
    const link = call.group === undefined ? this.preferredLink(call, time) ?? this.anyLink() :
      leader && (this.linkByNode.get(leader.name) ?? this.forwarder(leader.rpc, time));
    if (!link && !this.health.isTroubled) {
      this.doubt(time + REFRESH_FIRST_MS);
      this.trouble(call.group === undefined || leader ?
        `no connection to ${leader?.name ?? "any node"}` : `group ${call.group} has no leader`);
    }
    const connection = link?.connectionFor(call, time);
    call.mayForward = connection?.node !== leader?.name;
    return connection;
  }

  /** Refreshes the topology by `time`, because it may be out of date. Trouble has its own pace. */
  doubt(time: number): void {
    this.isInDoubt = true;
    if (!this.health.isTroubled) this.refresher.set(time);
  }

  /** Follows the hint of a `not_leader` error. Returns whether it names a new leader. */
  redirect(group: number, leader: string): boolean {
    const isNew = this.topology.redirect(group, leader);
    if (isNew) this.events?.onChange();
    return isNew;
  }

  /** Closes a connection whose token was rejected, and returns true, unless it is still current. */
  async replaceToken(connection: Connection): Promise<boolean> {
    // If the token cannot be read, the connection attempts report why.
    const isCurrent = await currentToken(this.settings.token)
      .then((token) => token === connection.token, () => false);
    if (!isCurrent) connection.close("the token has changed");
    return !isCurrent;
  }

  isDedicated(address: string, node: string): boolean {
    const names = this.topology.advertisers(address);
    return names.length === 1 && names[0] === node;
  }

  onDocument(document: unknown, from: Link): string | undefined {
    if (this.isClosed) return "client is closed";
    const problem = this.topology.update(document, from);
    if (problem !== undefined || this.isClosed) return problem;
    this.succession.contactAt = now();
    this.succession.onMembers(this.topology.members.size);
    for (const { rpc } of this.topology.members.values()) this.linkTo(rpc).protocol = "rpc";
    this.reindex();
    return undefined;
  }

  onDialed(link: Link, hasQuorum: boolean): void {
    if (this.isClosed) return;
    this.opening?.resolve();
    this.opening = undefined;
    this.reindex();
    this.assessQuorum(link, hasQuorum);
    this.changed();
  }

  onDialFailed(link: Link, failure: DialFailure): void {
    if (this.isClosed) return;
    this.succession.onFailure(link.address, failure instanceof DialError && failure.isTimeout);
    const kind = failure instanceof DialError ? failure.kind : "token";
    let why = kind === "token" ? failure.message : `${link.address}: ${failure.message}`;
    if (kind === "unauthorized") why = withAdvice(why, this.settings.token);
    // While opening, an endpoint that is down must not hide a TLS problem of another one.
    const isMismatch = kind === "tls_mismatch";
    if (isMismatch || !this.hasMismatch || this.topology.isKnown) this.lastFailure = why;
    this.hasMismatch ||= isMismatch;
    if (this.ready.length === 0) {
      this.trouble(this.lastFailure ?? why);
      if (kind === "unauthorized" && this.isTokenRejected()) this.calls.onUnauthorized(why);
    }
    if (failure instanceof RukunError) {
      this.opening?.reject(failure);
    } else if (kind === "unauthorized" || kind === "protocol") {
      this.opening?.reject(new RukunError(kind, why));
    } else if ([...this.links.values()].every(({ isMismatched }) => isMismatched)) {
      this.opening?.reject(new RukunError("connect", why));
    }
  }

  onDisconnected(link: Link, connection: Connection, why: string, calls: Call[]): void {
    if (this.isClosed) return;
    const time = now();
    if (this.topology.members.has(connection.node)) this.succession.contactAt = time;
    this.lastFailure = `${link.address}: ${why}`;
    this.reindex();
    if (this.ready.length === 0) this.trouble(this.lastFailure);
    for (const call of calls) this.calls.onConnectionLost(call, this.lastFailure);
    this.refresher.set(time);
    this.changed();
  }

  onResponse(
    call: Call, problem: Problem | undefined, result: unknown, from: Connection, link: Link,
  ): void {
    // A node without a quorum also serves reads, and a node without Redis also serves limit.take.
    const isLogged = call.info.isWrite;
    if (problem) this.assessProblem(link, problem, isLogged);
    else if (isLogged && !link.lacksQuorum) this.assessQuorum(link, true);
    else if (call.method === "cluster.info") this.assessQuorum(link, reportsQuorum(result));
    this.calls.onResponse(call, problem, result, from);
  }

  onEvent(event: Record<string, unknown>, from: Connection): void {
    this.events?.onEvent(event, from);
  }

  /** Rejects the document of another cluster, or else leaves the client's cluster for that one. */
  private admit(document: ClusterDocument, from: Link): string | undefined {
    const { topology, succession, health } = this;
    if (!succession.isAllowed(document)) {
      return "the node's cluster does not match RUKUN_CLUSTER or the cluster option";
    }
    succession.onResponder(from.address, document);
    if (!topology.isKnown && !succession.mayJoin(document, now(), this.settings.deadlineMs)) {
      return "the node's cluster has fewer nodes than there are endpoints";
    }
    if (!topology.isKnown || document.cluster === topology.cluster) return undefined;
    const hasMember = this.connections.some(({ node }) => topology.members.has(node));
    const reason = (from.isEndpoint ? succession.preferLarger(topology, document) : undefined) ??
      (hasMember ? undefined : succession.follow(topology, document, now()));
    if (reason === undefined) return "the node belongs to another cluster";
    for (const connection of this.connections) connection.close(reason);
    health.onSwitch(reason);
    this.calls.onSwitch(reason);
    this.events?.onSwitch(reason);
    return undefined;
  }

  private trouble(reason: string): void {
    if (!this.health.isTroubled) {
      this.pauseMs = REFRESH_FIRST_MS;
      this.refresher.set(now() + REFRESH_FIRST_MS);
    }
    this.health.trouble(reason);
  }

  /** A response over HTTP does not show that the client can send requests. */
  private assessQuorum(link: Link, hasQuorum: boolean): void {
    link.lacksQuorum = !hasQuorum && link.connection !== undefined &&
      !this.isDedicated(link.address, link.connection.node);
    if (!hasQuorum) {
      link.onNotServed();
      this.trouble(`${link.connection?.node ?? link.address} has no quorum`);
    } else if (link.connection) {
      link.onServed();
      this.health.recover(link.connection.node);
    }
  }

  private assessProblem(link: Link, problem: Problem, isLogged: boolean): void {
    const { code } = problem;
    if (code === "unavailable" || code === "unknown_outcome") link.onNotServed();
    else if (isLogged && code !== "not_leader" && !link.lacksQuorum) this.assessQuorum(link, true);
    if (code === "unavailable") this.trouble(`${link.connection?.node}: ${problemText(problem)}`);
  }

  /** A node that rejects the token does not name its cluster, so one of several proves nothing. */
  private isTokenRejected(): boolean {
    const { topology, settings, health } = this;
    const rejects = (address: string): boolean => this.links.get(address)?.isUnauthorized === true;
    const count = [...topology.members.values()].filter(({ rpc }) => rejects(rpc)).length;
    if (!topology.isKnown || 2 * count > topology.members.size) return true;
    // The advertised addresses can be out of reach, as behind a load balancer.
    return health.state === "unavailable" &&
      settings.endpoints.every(({ address }) => rejects(address));
  }

  private changed(): void {
    this.events?.onChange();
    this.calls.onChange();
  }

  private linkTo(address: string): Link {
    let link = this.links.get(address);
    if (!link) this.links.set(address, link = new Link(address, this));
    return link;
  }

  /** Indexes the connected links, and forgets the addresses that are no longer needed. */
  private reindex(): void {
    const ready: Link[] = [];
    this.linkByNode.clear();
    for (const [address, link] of this.links) {
      const advertisers = this.topology.advertisers(address);
      const node = link.connection?.node;
      if (node !== undefined) {
        ready.push(link);
        // A node's own address avoids the hop through a load balancer.
        const isBetter = advertisers.includes(node) || !this.linkByNode.has(node);
        if (isBetter) this.linkByNode.set(node, link);
      } else if (advertisers.length === 0 && !link.isEndpoint) {
        this.links.delete(address);
        link.close();
      }
    }
    this.ready = [...ready.splice(this.rotation % ready.length), ...ready];
  }

  /** Dials a leader that has no connection. Returns another node's link if that is of no use. */
  private forwarder(address: string, time: number): Link | undefined {
    const link = this.linkTo(address);
    // Behind a load balancer, the leader's address can lead to another node.
    if (link.connection) return link.failingSince === undefined ? link : this.anyLink();
    link.connect(time);
    if (time - (link.downSince ?? time) <= FORWARD_AFTER_MS) return undefined;
    // The other nodes may reach the leader although this client cannot, as behind NAT.
    this.doubt(time + REFRESH_FORWARDING_MS);
    return this.anyLink();
  }

  /** A consume from several groups costs a leader less, and then depends on no further node. */
  private preferredLink({ info, slots }: Call, time: number): Link | undefined {
    if (info.route !== "topic" || !slots) return undefined;
    const leader = this.topology.leaderOf(this.topology.groupOf([slots[0]]) as number);
    const link = leader && this.linkByNode.get(leader.name);
    if (leader && !link) this.linkTo(leader.rpc).connect(time);
    return link?.failingSince === undefined ? link : undefined;
  }

  private isMember({ connection }: Link): boolean {
    return connection !== undefined && this.topology.members.has(connection.node);
  }

  private anyLink(): Link | undefined {
    const { ready } = this;
    return ready.find((link) => link.failingSince === undefined && this.isMember(link)) ??
      ready.find((link) => this.isMember(link)) ?? ready[0];
  }

  private refresh(time: number): void {
    const { isTroubled } = this.health;
    this.refresher.set(time + (isTroubled ? this.pauseMs : timing.refreshMs));
    this.pauseMs = Math.min(this.pauseMs * REFRESH_GROWTH, REFRESH_TROUBLED_MS);
    this.rotation++;
    this.reindex();
    const idle = this.ready.find(({ connection }) => connection && !this.asking.has(connection));
    if (idle?.connection) this.askForTopology(idle, idle.connection);
    const links = [...this.links.values()];
    // A pending TCP handshake or name lookup keeps the process alive. If nobody waits for the
    // client, attempts therefore do not overlap, and the process can exit between two rounds.
    const isAwaited = this.opening !== undefined || this.calls.anchor.isRetained;
    if (!isAwaited && links.some(({ isDialing }) => isDialing)) return;
    // A partitioned node reports an old topology, so in doubt the client connects to all nodes.
    const dialsAll = isTroubled || !this.ready.some((link) => this.isMember(link));
    for (const link of links) {
      if (dialsAll || (this.isInDoubt && link.protocol === "rpc")) link.connect(time);
      else if (link.isEndpoint && this.succession.isProvisional) link.probe(time);
    }
    this.isInDoubt = false;
  }

  private askForTopology(link: Link, connection: Connection): void {
    this.asking.add(connection);
    connection.ask("cluster.info", {}, (problem, document) => {
      this.asking.delete(connection);
      if (problem?.code === "unauthorized") void this.replaceToken(connection);
      if (problem) return this.assessProblem(link, problem, false);
      const why = this.onDocument(document, link);
      if (why !== undefined) return connection.close(why);
      this.assessQuorum(link, reportsQuorum(document));
      this.changed();
    });
  }
}
