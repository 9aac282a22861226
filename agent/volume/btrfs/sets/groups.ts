// Brings together the replicate jobs of a group, on the node that has the replicas, so that they share their rounds.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { copyOf } from "../../record.ts";
import type { SizedDeps } from "../types.ts";
import { Barrier } from "./barrier.ts";
import type { Member } from "./round.ts";

/** A job that has waited this long reports it. */
const WAIT_MS_MAX = 10_000;

interface Group {
  readonly jobs: Set<Member>;
  readonly barrier: Barrier<Member, void>;
}

export interface Membership extends Disposable {
  /** Waits for the other jobs, and settles with the round that they run together. */
  readonly round: () => Promise<void>;
}

type Round = (members: readonly Member[], signal: AbortSignal) => Promise<void>;

export class ReplicaGroups {
  readonly #deps: Pick<SizedDeps, "clock" | "copies">;
  readonly #round: Round;
  /** By home and volume names. Jobs that disagree about those are about to be replaced. */
  readonly #groups = new Map<string, Group>();

  constructor(deps: Pick<SizedDeps, "clock" | "copies">, round: Round) {
    this.#deps = deps;
    this.#round = round;
  }

  join(member: Member): Membership {
    const { job, signal } = member.run;
    const { group: names } = member.work;
    const key = [job.peerNodeId, ...names].join();
    const group = this.#groups.get(key) ?? this.#create(names);
    this.#groups.set(key, group);
    group.jobs.add(member);
    const what = `waiting to replicate volumes ${names.join(", ")} together`;
    const deadline = { clock: this.#deps.clock, ms: WAIT_MS_MAX, what, parent: signal };
    return {
      round: () => withDeadline(deadline, (waiting) => group.barrier.arrive(member, signal, waiting)),
      [Symbol.dispose]: () => {
        group.jobs.delete(member);
        if (group.jobs.size === 0) this.#groups.delete(key);
      },
    };
  }

  #create(names: readonly string[]): Group {
    const jobs = new Set<Member>();
    const has = (members: Iterable<Member>, name: string): boolean =>
      [...members].some(({ run }) => run.job.volume === name);
    // A volume can have fewer replicas than the others. Without a copy that could be promoted, it splits no set.
    const isComplete = (arrived: readonly Member[]): boolean =>
      names.every((name) => has(arrived, name) || (!has(jobs, name) && !this.#hasCopy(name)));
    return { jobs, barrier: new Barrier({ isComplete, run: this.#round }) };
  }

  #hasCopy(name: string): boolean {
    try {
      return copyOf(this.#deps.copies.find(name).record).state !== "retired";
    } catch (error) {
      if (isSwarmError(error, "NotFound")) return false;
      throw error;
    }
  }
}
