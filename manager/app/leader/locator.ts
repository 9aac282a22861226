// Tracks whether the leader is this manager, another one, or nobody. Callers wait a limited time for a leader, so that
// their calls survive a failover.

import { abortable, childSignal, type ChildAbort } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { LeaderServices } from "./services.ts";
import { noLeaderError } from "../../persistence/replication/no-leader.ts";
import { confirmsLeader, hasQuorum } from "../../persistence/replication/membership-view.ts";
import type { Member } from "../../persistence/replication/membership.ts";
import { ELECTION_MS, leaderTimeoutFactor } from "../../persistence/replication/ticker.ts";
import type { Store } from "../../persistence/store/store.ts";

export type LeaderLocation =
  | { readonly kind: "here"; readonly leading: LeaderServices }
  | { readonly kind: "there"; readonly member: Member }
  | { readonly kind: "nowhere" };

export type KnownLeader = Exclude<LeaderLocation, { readonly kind: "nowhere" }>;

/** How long a call waits for a leader in a small cluster, whose elections take one to two seconds. */
const LEADER_WAIT_MS = 3_000;
/** After this long without a leader or a majority, calls fail immediately, because waiting will not help. */
const LOST_MS = 10_000;
/** Interval between retries while leadership does not change. */
const PAUSE_MS = 50;

export class LeaderLocator {
  readonly #options: { readonly log: GroupLog; readonly store: Store; readonly clock: Clock };
  readonly #waiting = new Set<() => void>();
  #leading: LeaderServices | undefined;
  /** When the leader was lost, or undefined while there is one. */
  #leaderlessSinceMs: number | undefined;

  constructor(options: { readonly log: GroupLog; readonly store: Store; readonly clock: Clock }) {
    this.#options = options;
    this.#leaderlessSinceMs = options.clock.monotonicMs();
    options.log.subscribe(() => this.#notify());
  }

  /** The leader's services, or undefined if this manager is not the leader. */
  get leading(): LeaderServices | undefined {
    return this.#leading;
  }

  set leading(leading: LeaderServices | undefined) {
    this.#leading = leading;
    this.#notify();
  }

  where(): LeaderLocation {
    if (this.#options.log.isRemoved) return { kind: "nowhere" };
    if (this.#leading !== undefined) return { kind: "here", leading: this.#leading };
    const { log } = this.#options;
    const { leader } = log.status();
    if (leader === undefined || leader.raftId === log.self.raftId) return { kind: "nowhere" };
    return { kind: "there", member: leader };
  }

  /** Whether no leader is reachable and recovery needs an operator. */
  get isLost(): boolean {
    const { clock, log } = this.#options;
    if (log.isRemoved) return true;
    if (this.#leaderlessSinceMs === undefined || clock.monotonicMs() - this.#leaderlessSinceMs < LOST_MS) return false;
    const voters = log.members().filter((member) => !member.isLearner);
    return voters.length > 0 && !hasQuorum(voters);
  }

  get waitMs(): number {
    return LEADER_WAIT_MS * leaderTimeoutFactor(this.#options.store.view().nodes.count());
  }

  /** Creates the retry budget for one call. It starts to run at the first failure. */
  leaderWait(): LeaderWait {
    return new LeaderWait(this, this.#options.clock);
  }

  /** Returns an error that explains why no leader is available. */
  problem(): SwarmError {
    const { log, store } = this.#options;
    if (log.isRemoved) return unavailable("this node is no longer a swarm manager; run the command on another manager");
    const { clusters, nodes } = store.view();
    const nameOf = (nodeId: string): string => nodeNameOf(nodes, nodeId);
    return noLeaderError(log, nameOf, clusters.all()[0]);
  }

  /** A learner starts no election, so it never notices that the quorum is lost. */
  get isLearner(): boolean {
    return this.#options.log.members().some(({ isLearner, isSelf }) => isSelf && isLearner);
  }

  /** Returns a signal that aborts with `parent`, or `graceMs` after the member loses leadership. */
  whileLeads(member: Member, options: { readonly parent: AbortSignal; readonly graceMs: number }): ChildAbort {
    const child = childSignal(options.parent);
    let cancel: (() => void) | undefined;
    const check = (): void => {
      const where = this.where();
      const leads = where.kind === "there" && where.member.raftId === member.raftId;
      if (leads) {
        cancel?.();
        cancel = undefined;
        return;
      }
      const end = (): void => child.abort(unavailable("the called manager is no longer the leader"));
      if (options.graceMs === 0) end();
      else cancel ??= this.#options.clock.after(options.graceMs, end);
    };
    this.#waiting.add(check);
    check();
    const release = (): void => {
      this.#waiting.delete(check);
      cancel?.();
      child.release();
    };
    return { ...child, release, [Symbol.dispose]: release };
  }

  /** Waits briefly if the leader has disconnected from this manager, because an election is about to start. */
  async whileUnreachable(signal: AbortSignal): Promise<void> {
    if (this.where().kind !== "there" || this.isLearner) return;
    if (!confirmsLeader(this.#options.log.members())) await this.change(2 * ELECTION_MS, signal);
  }

  /** Waits for the leader of a later term. */
  async electedAfter(earlierTerm: number, signal: AbortSignal): Promise<Member> {
    for (;;) {
      const { leader, term } = this.#options.log.status();
      if (leader !== undefined && term > earlierTerm) return leader;
      await this.change(undefined, signal);
    }
  }

  /** Resolves at the next leadership change or after `ms`. Rejects with the signal's reason. */
  async change(ms: number | undefined, signal: AbortSignal): Promise<void> {
    const changed = Promise.withResolvers<unknown>();
    const wake = (): void => changed.resolve(undefined);
    const cancel = ms === undefined ? undefined : this.#options.clock.after(ms, wake);
    this.#waiting.add(wake);
    try {
      await abortable(changed.promise, signal);
    } finally {
      cancel?.();
      this.#waiting.delete(wake);
    }
  }

  #notify(): void {
    if (this.where().kind !== "nowhere") this.#leaderlessSinceMs = undefined;
    else this.#leaderlessSinceMs ??= this.#options.clock.monotonicMs();
    for (const wake of [...this.#waiting]) wake();
  }
}

/** Limits how long one call waits for a leader to accept it. */
export class LeaderWait {
  readonly #leadership: LeaderLocator;
  readonly #clock: Clock;
  #untilMs: number | undefined;

  constructor(leadership: LeaderLocator, clock: Clock) {
    this.#leadership = leadership;
    this.#clock = clock;
  }

  /** Waits for a leader. On timeout, throws Unavailable listing the reachable managers. */
  async find(signal: AbortSignal): Promise<KnownLeader> {
    for (;;) {
      const where = this.#leadership.where();
      if (where.kind !== "nowhere") return where;
      const leftMs = this.#leftMs();
      if (leftMs <= 0) throw this.#leadership.problem();
      await this.#leadership.change(leftMs, signal);
    }
  }

  /** Pauses before retrying a transient failure. Throws the failure once the time is up. */
  async afterFailure(error: unknown, signal: AbortSignal): Promise<void> {
    const leftMs = this.#leftMs();
    if (leftMs <= 0) throw this.#leadership.isLost ? this.#leadership.problem() : error;
    await this.#leadership.change(Math.min(PAUSE_MS, leftMs), signal);
  }

  #leftMs(): number {
    if (this.#leadership.isLost) return 0;
    this.#untilMs ??= this.#clock.monotonicMs() + this.#leadership.waitMs;
    return this.#untilMs - this.#clock.monotonicMs();
  }
}
