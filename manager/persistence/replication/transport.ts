// The interface between the driver and the Raft transport. Production uses gRPC streams, and the simulator uses a
// faulty network. Sending never waits for a peer: undeliverable messages are dropped, and Raft retries.

import type { Message, RaftId } from "raft-ts";
import type { ReleaseInfo } from "../../../proto/model/levels.ts";
import type { Member, Membership } from "./membership.ts";

export interface OutgoingSnapshot {
  /** A "snap" message with empty snapshot data. The state follows in `chunks`. */
  readonly message: Message;
  readonly membership: Membership;
  /** The state, in chunks of at most 256 KiB. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface IncomingSnapshot {
  readonly message: Message;
  readonly membership: Membership;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface Transport {
  /** Sets the peers, excluding this node, and closes connections to all others. */
  setPeers(peers: readonly Member[]): void;
  /**
   * Queues messages in order. Messages for a full queue or an unknown peer are dropped, and the peer is reported
   * unreachable.
   */
  send(messages: readonly Message[]): void;
  /** Resolves to true if the peer stored the snapshot, and to false otherwise. Never rejects. */
  sendSnapshot(snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<boolean>;
  /** Returns the monotonic time of the peer's last frame on a live connection, or undefined if it is not connected. */
  lastContactMs(id: RaftId): number | undefined;
  /** Returns the version that the peer last reported, or undefined if it has not reported to this process. */
  programOf(id: RaftId): ReleaseInfo | undefined;
  /** Whether the peer is connected and reports a full disk. */
  isDiskFull(id: RaftId): boolean;
}

/** The driver's callbacks for a transport. */
export interface TransportReceiver {
  /** Receives messages from one peer, in order. Never throws. Malformed messages are dropped and logged. */
  receive(messages: readonly Message[]): void;
  /** Resolves when the snapshot is durable and the core has processed it. Otherwise rejects with a SwarmError. */
  receiveSnapshot(snapshot: IncomingSnapshot, signal: AbortSignal): Promise<void>;
  /** Reports that the last messages to the peer were lost. */
  unreachable(id: RaftId): void;
  /** Called when a peer reports that this node was removed from the group. */
  removed(): void;
  /** Whether the member was removed, in which case the transport must reject its messages and tell it so. */
  isRemoved(id: RaftId): boolean;
  /** Whether this node's disk is full, which the transport reports to its peers. */
  isDiskFull(): boolean;
  /** Returns why a member of this version cannot participate, or undefined if it can. */
  rejection(reported: ReleaseInfo | undefined): string | undefined;
  /**
   * Reports a peer's identity and address from an authenticated connection, so that it gets responses even before this
   * log lists it.
   */
  introduced(member: Member): void;
}
