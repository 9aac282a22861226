// Where the leader is: here, at another manager, or nowhere at the moment. Callers wait a bounded time for one to appear, so that
// what they do spans a failover. It answers nothing itself.

import { abortable, childOf, type ChildAbort } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { SwarmError } from "../proto/base/errors.ts";
import { nodeName } from "../proto/model/node-name.ts";
import type { GroupLog } from "./group-log.ts";
import type { Leading } from "./leading.ts";
import { noLeader } from "./no-leader.ts";
import { hasQuorum } from "./replication/membership-view.ts";
import type { Member } from "./replication/membership.ts";
import type { Store } from "./store/store.ts";

export type Where =
  | { readonly kind: "here"; readonly leading: Leading }
  | { readonly kind: "there"; readonly member: Member }
  | { readonly kind: "nowhere" };

export type Found = Exclude<Where, { readonly kind: "nowhere" }>;

/** Longest a call waits for a leader: an election takes one to two seconds after the last heartbeat. */
const PATIENCE_MS = 3_000;
/** Without a leader and without a majority for so long, the group is asked no more than once: nothing comes of waiting by itself. */
const LOST_MS = 10_000;
/** Between two tries while nothing is heard. */
const PAUSE_MS = 50;

export class Leadership {
  readonly #options: { readonly log: GroupLog; readonly store: Store; readonly clock: Clock };
  readonly #waiting = new Set<() => void>();
  #leading: Leading | undefined;
  /** Since when nobody leads; undefined while somebody does. */
  #nobodySinceMs: number | undefined;

  constructor(options: { readonly log: GroupLog; readonly store: Store; readonly clock: Clock }) {
    this.#options = options;
    this.#nobodySinceMs = options.clock.monotonicMs();
    options.log.subscribe(() => this.#tell());
  }

  /** What this manager does as the leader; undefined while it is not. */
  get leading(): Leading | undefined {
    return this.#leading;
  }

  set leading(leading: Leading | undefined) {
    this.#leading = leading;
    this.#tell();
  }

  where(): Where {
    if (this.#options.log.isRemoved) return { kind: "nowhere" };
    if (this.#leading !== undefined) return { kind: "here", leading: this.#leading };
    const { log } = this.#options;
    const { leader } = log.status();
    if (leader === undefined || leader.raftId === log.self.raftId) return { kind: "nowhere" };
    return { kind: "there", member: leader };
  }

  /** Nobody leads that this manager could ask, and it takes people to change that. */
  get isLost(): boolean {
    const { clock, log } = this.#options;
    if (log.isRemoved) return true;
    if (this.#nobodySinceMs === undefined || clock.monotonicMs() - this.#nobodySinceMs < LOST_MS) return false;
    const voters = log.members().filter((member) => !member.isLearner);
    return voters.length > 0 && !hasQuorum(voters);
  }

  /** A call's patience, which begins to run out at the first failure. */
  patience(): Patience {
    return new Patience(this, this.#options.clock);
  }

  /** Why there is nobody to ask. */
  problem(): SwarmError {
    const { log, store } = this.#options;
    if (log.isRemoved)
      return new SwarmError(
        "Unavailable",
        "this node is no swarm manager any more; run the command on another manager",
      );
    const nodes = store.view().nodes;
    return noLeader(log.members(), (nodeId) => {
      const node = nodes.get(nodeId);
      return node === undefined ? nodeId : nodeName(node);
    });
  }

  /** A signal that aborts with `parent`, and `graceMs` after the leader is another one. */
  whileLeads(member: Member, options: { readonly parent: AbortSignal; readonly graceMs: number }): ChildAbort {
    const child = childOf(options.parent);
    let cancel: (() => void) | undefined;
    const look = (): void => {
      const where = this.where();
      const leads = where.kind === "there" && where.member.raftId === member.raftId;
      if (leads) {
        cancel?.();
        cancel = undefined;
        return;
      }
      const end = (): void => child.abort(new SwarmError("Unavailable", "the manager that was asked no longer leads"));
      if (options.graceMs === 0) end();
      else cancel ??= this.#options.clock.after(options.graceMs, end);
    };
    this.#waiting.add(look);
    look();
    return {
      signal: child.signal,
      abort: (reason) => child.abort(reason),
      release: () => {
        this.#waiting.delete(look);
        cancel?.();
        child.release();
      },
    };
  }

  /** Settles at the next change, or after `ms`. Rejects with the signal's reason. */
  async change(ms: number, signal: AbortSignal): Promise<void> {
    const changed = Promise.withResolvers<unknown>();
    const wake = (): void => changed.resolve(undefined);
    const cancel = this.#options.clock.after(ms, wake);
    this.#waiting.add(wake);
    try {
      await abortable(changed.promise, signal);
    } finally {
      cancel();
      this.#waiting.delete(wake);
    }
  }

  #tell(): void {
    if (this.where().kind !== "nowhere") this.#nobodySinceMs = undefined;
    else this.#nobodySinceMs ??= this.#options.clock.monotonicMs();
    for (const wake of [...this.#waiting]) wake();
  }
}

/** How much longer one call waits for a leader that takes it. */
export class Patience {
  readonly #leadership: Leadership;
  readonly #clock: Clock;
  #untilMs: number | undefined;

  constructor(leadership: Leadership, clock: Clock) {
    this.#leadership = leadership;
    this.#clock = clock;
  }

  /** A leader as soon as there is one. Throws Unavailable with who can be reached when none appears in time. */
  async find(signal: AbortSignal): Promise<Found> {
    for (;;) {
      const where = this.#leadership.where();
      if (where.kind !== "nowhere") return where;
      const leftMs = this.#leftMs();
      if (leftMs <= 0) throw this.#leadership.problem();
      await this.#leadership.change(leftMs, signal);
    }
  }

  /** After a failure that a second try may mend: waits a moment. Throws the failure when it has been long enough. */
  async afterFailure(error: unknown, signal: AbortSignal): Promise<void> {
    const leftMs = this.#leftMs();
    if (leftMs <= 0) throw this.#leadership.isLost ? this.#leadership.problem() : error;
    await this.#leadership.change(Math.min(PAUSE_MS, leftMs), signal);
  }

  #leftMs(): number {
    if (this.#leadership.isLost) return 0;
    this.#untilMs ??= this.#clock.monotonicMs() + PATIENCE_MS;
    return this.#untilMs - this.#clock.monotonicMs();
  }
}
