// Tracks this node's peers and when each was last heard from. Peers are the members in its log, plus members that it
// learned of in other ways while its log is behind.

import type { RaftId } from "raft-ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type Member, type Membership, NO_MEMBERSHIP } from "./membership.ts";
import { ELECTION_MS, TICK_MS } from "./ticker.ts";
import type { Transport } from "./transport.ts";

/**
 * A follower that has not responded to heartbeats for this long is unreachable. It is below the election timeout, so a
 * new leader never counts the failed leader as reachable.
 */
const ANSWERS_MS = ELECTION_MS - 2 * TICK_MS;
/** Between followers, connected peers exchange a frame once a second. */
const CONNECTED_MS = 3_000;

/** Limit on peers that the log does not list. The oldest are evicted. */
const UNLISTED_MAX = 16;

export class Peers {
  readonly #self: RaftId;
  readonly #clock: Clock;
  readonly #transport: Transport;
  #membership: Membership = NO_MEMBERSHIP;
  #removed: ReadonlySet<RaftId> = new Set();
  #known = new Map<RaftId, Member>();
  #unlisted: readonly Member[];
  readonly #lastContactMs = new Map<RaftId, number>();
  /** Incremented on each membership change. */
  version = 0;

  constructor(options: {
    readonly self: RaftId;
    readonly clock: Clock;
    readonly transport: Transport;
    readonly seeds: readonly Member[];
  }) {
    this.#self = options.self;
    this.#clock = options.clock;
    this.#transport = options.transport;
    this.#unlisted = options.seeds;
  }

  setMembership(membership: Membership): void {
    this.#membership = membership;
    this.#removed = new Set(membership.removed);
    this.version += 1;
    this.#connect();
  }

  /** Records a peer's identity and address, received over an authenticated connection. */
  introduced(member: Member): void {
    const { raftId } = member;
    if (this.#membership.members.some((each) => each.raftId === raftId)) return;
    if (raftId === this.#self || this.#removed.has(raftId)) return;
    const known = this.#unlisted.find((each) => each.raftId === raftId);
    if (known?.addr === member.addr) return;
    this.#unlisted = [...this.#unlisted.filter((each) => each.raftId !== raftId), member].slice(-UNLISTED_MAX);
    this.#connect();
  }

  isMember(id: RaftId): boolean {
    return this.#membership.members.some((each) => each.raftId === id);
  }

  isRemoved(id: RaftId): boolean {
    return this.#removed.has(id);
  }

  find(id: RaftId): Member | undefined {
    if (id === this.#self) return this.#membership.members.find((each) => each.raftId === id);
    return this.#known.get(id);
  }

  recordContact(id: RaftId): void {
    if (this.#known.has(id)) this.#lastContactMs.set(id, this.#clock.monotonicMs());
  }

  /**
   * With `byAnswers`, only Raft messages count, since responses are expected. Otherwise a live connection is enough.
   */
  isReachable(id: RaftId, options: { readonly byAnswers: boolean }): boolean {
    const lastContactMs = options.byAnswers ? this.#lastContactMs.get(id) : this.#transport.lastContactMs(id);
    const silentMs = this.#clock.monotonicMs() - (lastContactMs ?? -Infinity);
    return silentMs < (options.byAnswers ? ANSWERS_MS : CONNECTED_MS);
  }

  #connect(): void {
    const named = new Set(this.#membership.members.map((each) => each.raftId));
    this.#unlisted = this.#unlisted.filter((each) => !named.has(each.raftId) && !this.#removed.has(each.raftId));
    const peers = [...this.#membership.members, ...this.#unlisted].filter((each) => each.raftId !== this.#self);
    this.#known = new Map(peers.map((each) => [each.raftId, each]));
    for (const id of this.#lastContactMs.keys()) if (!this.#known.has(id)) this.#lastContactMs.delete(id);
    this.#transport.setPeers(peers);
  }
}
