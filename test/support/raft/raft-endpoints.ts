// Endpoints of Raft's gRPC transport on loopback. Each has its own certificate and records what it receives.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type Message, message } from "raft-ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { RaftService } from "../../../proto/gen/raft.ts";
import { type ReleaseInfo, releaseInfoOrFirst } from "../../../proto/model/levels.ts";
import { type RpcChannel, tlsChannel } from "../../../proto/rpc/channel.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { RpcServer } from "../../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../../proto/rpc/tls-caller.ts";
import { type NodeRoleName, clientCredentials, serverCredentials } from "../../../proto/rpc/tls.ts";
import { GrpcTransport } from "../../../manager/persistence/replication/grpc/grpc-transport.ts";
import { raftHandlers } from "../../../manager/persistence/replication/grpc/raft-handlers.ts";
import { type Member } from "../../../manager/persistence/replication/membership.ts";
import type { IncomingSnapshot, TransportReceiver } from "../../../manager/persistence/replication/transport.ts";
import { type ClusterCa, makeClusterCa } from "../manager/cluster-ca.ts";
import { spinUntil } from "../time/spin-until.ts";

const ACCESS = { messages: ["manager"], snapshot: ["manager"] } as const;

export class RaftEndpoint implements TransportReceiver {
  readonly got: Message[] = [];
  readonly lost: number[] = [];
  /** The errors that the transport has logged. */
  readonly logged: string[] = [];
  readonly introductions: Member[] = [];
  readonly removedIds: Set<number> = new Set<number>();
  needsLevel = 1;
  wasRemoved = false;
  checkPeer: (caller: Caller) => void = () => undefined;
  cannotDial = false;
  /** While set, streams neither send idle frames nor time out. */
  dropsTimers = false;
  dials = 0;
  /** The number of active snapshot progress timers. */
  progressTimers = 0;
  snapshot: { readonly index: number; readonly bytes: number; readonly digest: string } | undefined;
  snapshotChunks = 0;
  /** Why the last snapshot was not accepted. */
  snapshotFailure: unknown;
  transport: GrpcTransport | undefined;
  member: Member = { raftId: 0, nodeId: "", addr: "" };
  #server: RpcServer | undefined;
  #dial: ((addr: string) => RpcChannel) | undefined;

  readonly #ca: ClusterCa;
  constructor(ca: ClusterCa) {
    this.#ca = ca;
  }

  /** Starts listening, on the previous port if there was one. */
  async open(
    raftId: number,
    options: {
      readonly role?: NodeRoleName;
      readonly clusterId?: string;
      readonly messages?: Handlers<typeof RaftService>["messages"];
    } = {},
  ): Promise<void> {
    const nodeId = `node-${raftId}`;
    const tls = await this.#ca.certify({ role: options.role ?? "manager", nodeId });
    const server = new RpcServer({ logger: silentLogger, callerOf: tlsCallerOf });
    const port = Number(this.member.addr.split(":")[1] ?? 0);
    const late = {
      transport: {
        admit: (hello) => this.transport?.admit(hello),
        prove: (member) => this.transport?.prove(member),
        opened: (id) => this.transport?.opened(id) ?? (() => undefined),
        recordContact: (id) => this.transport?.recordContact(id),
      } satisfies Pick<GrpcTransport, "admit" | "prove" | "opened" | "recordContact">,
    };
    const checkPeer = (caller: Caller): void => this.checkPeer(caller);
    const handlers = raftHandlers({ ...late, receiver: this, checkPeer, clock: systemClock, logger: silentLogger });
    server.add(RaftService, { ...handlers, ...(options.messages && { messages: options.messages }) }, ACCESS);
    const listening = await server.listenTls(
      `127.0.0.1:${port}`,
      serverCredentials(() => tls),
    );
    this.#server = server;
    this.member = { raftId, nodeId, addr: `127.0.0.1:${listening}` };
    this.#dial = (addr) => tlsChannel(addr, clientCredentials(tls));
    this.transport ??= new GrpcTransport({
      self: { ...this.member, clusterId: options.clusterId ?? this.#ca.clusterId },
      receiver: this,
      dial: (addr) => this.#connect(addr),
      clock: { ...systemClock, after: (ms, action) => this.#after(ms, action) },
      random: seededRandom(raftId),
      logger: { ...silentLogger, warn: (_, fields) => this.logged.push(String(fields?.["error"])) },
    });
  }

  /** Opens a separate connection with this node's identity. */
  channelTo({ addr }: Member): RpcChannel {
    return this.#dial?.(addr) ?? assert.fail("it is not open");
  }

  async stopListening(graceMs = 0): Promise<void> {
    await this.#server?.close(graceMs);
  }

  async close(): Promise<void> {
    this.transport?.close();
    await this.stopListening();
  }

  receive(messages: readonly Message[]): void {
    this.got.push(...messages);
  }
  async receiveSnapshot(snapshot: IncomingSnapshot): Promise<void> {
    let bytes = 0;
    const hash = createHash("sha256");
    try {
      for await (const chunk of snapshot.chunks) {
        bytes += chunk.length;
        hash.update(chunk);
        this.snapshotChunks += 1;
      }
    } catch (error) {
      this.snapshotFailure = error;
      throw error;
    }
    this.snapshot = { index: snapshot.message.snapshot?.index ?? 0, bytes, digest: hash.digest("hex") };
  }
  unreachable(id: number): void {
    this.lost.push(id);
  }
  removed(): void {
    this.wasRemoved = true;
  }
  isRemoved(id: number): boolean {
    return this.removedIds.has(id);
  }
  isDiskFull(): boolean {
    return false;
  }

  rejection(reported: ReleaseInfo | undefined): string | undefined {
    return releaseInfoOrFirst(reported).level < this.needsLevel ? "the cluster needs more" : undefined;
  }
  introduced(member: Member): void {
    this.introductions.push(member);
  }

  #after(ms: number, action: () => void): () => void {
    if (ms !== 30_000) return systemClock.after(ms, () => (this.dropsTimers ? undefined : action()));
    this.progressTimers += 1;
    let isArmed = true;
    const cancel = systemClock.after(ms, action);
    return () => {
      cancel();
      if (isArmed) this.progressTimers -= 1;
      isArmed = false;
    };
  }

  #connect(addr: string): RpcChannel {
    this.dials += 1;
    return this.cannotDial ? assert.fail("no certificate") : this.channelTo({ ...this.member, addr });
  }
}

export async function withPair(
  body: (ends: { readonly a: RaftEndpoint; readonly b: RaftEndpoint; readonly ca: ClusterCa }) => Promise<void>,
  options: Parameters<RaftEndpoint["open"]>[1] = {},
): Promise<void> {
  const ca = await makeClusterCa({ seed: 3 });
  const a = new RaftEndpoint(ca);
  const b = new RaftEndpoint(ca);
  try {
    await a.open(1, options);
    await b.open(2);
    await body({ a, b, ca });
  } finally {
    await a.close();
    await b.close();
  }
}

export function heartbeat(index: number): Message {
  return message({ type: "heartbeat", from: 1, to: 2, term: 3, commit: index });
}

/** Sends until a message arrives, because messages are dropped and reported until the stream is open. */
export async function untilConnected(a: RaftEndpoint, b: RaftEndpoint): Promise<void> {
  await spinUntil(() => {
    a.transport?.send([heartbeat(0)]);
    return b.got.length > 0;
  });
  b.got.length = 0;
}

/** Whether the transport accepted the message. A loss is reported one microtask later. */
export async function sendIsAccepted(end: RaftEndpoint, sent: Message): Promise<boolean> {
  end.lost.length = 0;
  end.transport?.send([sent]);
  await Promise.resolve();
  return end.lost.length === 0;
}

export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
