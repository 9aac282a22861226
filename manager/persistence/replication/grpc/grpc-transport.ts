// The gRPC transport for Raft: one long-lived stream per peer, and a separate connection for each snapshot. Both ends
// authenticate with certificates before any message is accepted.

import type { Message, RaftId } from "raft-ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { SwarmError, errorText, preconditionError } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import type { Random } from "../../../../proto/base/random.ts";
import type { RpcChannel } from "../../../../proto/rpc/channel.ts";
import { type ReleaseInfo, releaseInfoOrFirst } from "../../../../proto/model/levels.ts";
import type { Member } from "../membership.ts";
import type { OutgoingSnapshot, Transport, TransportReceiver } from "../transport.ts";
import { PeerStream } from "./peer-stream.ts";
import { sendSnapshot } from "./snapshot-stream.ts";

export interface GrpcTransportOptions {
  readonly self: Member & { readonly clusterId: string };
  readonly receiver: TransportReceiver;
  /** Uses this node's current certificate. */
  readonly dial: (addr: string) => RpcChannel;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class GrpcTransport implements Transport {
  readonly #options: GrpcTransportOptions;
  readonly #peers = new Map<RaftId, PeerStream>();
  /** Open incoming streams, and when each peer last sent a frame. */
  readonly #contacts = new Map<RaftId, { streams: number; atMs: number }>();
  readonly #lost = new Set<RaftId>();
  /** The version that each peer last reported, kept after it disconnects. */
  readonly #programs = new Map<RaftId, ReleaseInfo>();
  #isClosed = false;

  constructor(options: GrpcTransportOptions) {
    this.#options = options;
  }

  setPeers(peers: readonly Member[]): void {
    if (this.#isClosed) return;
    const wanted = new Map(peers.filter((peer) => peer.addr !== "").map((peer) => [peer.raftId, peer]));
    for (const [id, stream] of this.#peers) {
      if (wanted.get(id)?.addr === stream.peer.addr) continue;
      stream.close();
      this.#peers.delete(id);
    }
    for (const [id, peer] of wanted) if (!this.#peers.has(id)) this.#peers.set(id, this.#open(peer));
    for (const id of this.#programs.keys()) if (!wanted.has(id)) this.#programs.delete(id);
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.#peers.get(message.to)?.send(message) !== true) this.#reportLost(message.to);
    }
  }

  async sendSnapshot(snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<boolean> {
    const { clock, dial, logger } = this.#options;
    const peer = this.#peers.get(snapshot.message.to)?.peer;
    if (peer === undefined) return false;
    let channel: RpcChannel | undefined;
    try {
      channel = dial(peer.addr);
      await sendSnapshot(snapshot, { channel, clock, signal });
      return true;
    } catch (error) {
      logger.warn("failed to send a snapshot to a manager", { peer: peer.addr, error: errorText(error) });
      return false;
    } finally {
      channel?.close();
    }
  }

  lastContactMs(id: RaftId): number | undefined {
    return this.#contacts.get(id)?.atMs;
  }

  programOf(id: RaftId): ReleaseInfo | undefined {
    return this.#programs.get(id);
  }

  isDiskFull(id: RaftId): boolean {
    return this.#peers.get(id)?.isDiskFull === true;
  }

  /** Validates the hello of an incoming stream. Throws if the sender cannot be a peer. */
  admit(
    hello: Member & { readonly clusterId: string; readonly to: RaftId; readonly program: ReleaseInfo | undefined },
  ): void {
    const { receiver, self } = this.#options;
    if (hello.clusterId !== self.clusterId)
      throw preconditionError(`this manager belongs to cluster ${self.clusterId}, not ${hello.clusterId}`);
    this.prove(hello);
    const rejection = receiver.rejection(hello.program);
    if (rejection !== undefined) throw preconditionError(rejection);
    receiver.introduced({ raftId: hello.raftId, nodeId: hello.nodeId, addr: hello.addr });
    this.#programs.set(hello.raftId, releaseInfoOrFirst(hello.program));
  }

  /**
   * Throws if the node is known not to be the member that it claims, or is addressing a previous member at this
   * address.
   */
  prove({ raftId, nodeId, to }: Pick<Member, "raftId" | "nodeId"> & { readonly to: RaftId }): void {
    const { self } = this.#options;
    if (to !== self.raftId) throw preconditionError(`raft member ${to} is not, or is no longer, at ${self.addr}`);
    const known = this.#peers.get(raftId)?.peer.nodeId ?? "";
    if (raftId === self.raftId || (known !== "" && known !== nodeId))
      throw new SwarmError("PermissionDenied", `node ${nodeId} is not raft member ${raftId}`);
  }

  /** Records an open stream from the peer. Call the returned function when it closes. */
  opened(id: RaftId): () => void {
    const contact = this.#contacts.get(id) ?? { streams: 0, atMs: 0 };
    contact.streams += 1;
    this.#contacts.set(id, contact);
    this.recordContact(id);
    return () => {
      contact.streams -= 1;
      if (contact.streams === 0) this.#contacts.delete(id);
    };
  }

  recordContact(id: RaftId): void {
    const contact = this.#contacts.get(id);
    if (contact !== undefined) contact.atMs = this.#options.clock.monotonicMs();
  }

  /**
   * Reopens the streams with the current certificate. Each old stream carries the messages until the new one has
   * connected, because a gap during the handshake could cause an election.
   */
  reconnect(): void {
    for (const [id, stream] of this.#peers) this.#peers.set(id, this.#open(stream.peer, stream));
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of this.#peers.values()) stream.close();
    this.#peers.clear();
  }

  #open(peer: Member, previous?: PeerStream): PeerStream {
    const { receiver, ...rest } = this.#options;
    return new PeerStream({
      ...rest,
      peer,
      previous,
      onLost: () => this.#reportLost(peer.raftId),
      onRemoved: () => receiver.removed(),
      onProgram: (reported) => this.#programs.set(peer.raftId, releaseInfoOrFirst(reported)),
    });
  }

  /** Reports asynchronously and coalesces reports, because the driver may be in the middle of sending. */
  #reportLost(id: RaftId): void {
    if (this.#lost.has(id)) return;
    this.#lost.add(id);
    queueMicrotask(() => {
      this.#lost.delete(id);
      if (!this.#isClosed) this.#options.receiver.unreachable(id);
    });
  }
}
