// The active configuration of voters and learners. ConfState is its stored form.

import { invariant } from "../assert.ts";
import type { ConfState } from "../conf-state.ts";
import type { RaftId } from "../ids.ts";
import { JointQuorum } from "../quorum/joint.ts";

/**
 * Invariants: learners are in neither voter set. learnersNext are outgoing voters only. Unless the configuration is
 * joint, learnersNext is empty and autoLeave is false.
 */
export interface Configuration {
  readonly voters: JointQuorum;
  readonly learners: ReadonlySet<RaftId>;
  /** Outgoing voters that become learners when the joint configuration is left, since no node can be both at once. */
  readonly learnersNext: ReadonlySet<RaftId>;
  /** Whether the leader leaves the joint configuration automatically. */
  readonly autoLeave: boolean;
}

export const EMPTY_CONFIGURATION: Configuration = {
  voters: new JointQuorum({ incoming: [], outgoing: [] }),
  learners: new Set(),
  learnersNext: new Set(),
  autoLeave: false,
};

/** Asserts the invariants. */
export function checkConfiguration(config: Configuration): void {
  const { voters, learners, learnersNext, autoLeave } = config;
  for (const id of learners) {
    invariant(!voters.incoming.has(id) && !voters.outgoing.has(id), `${id} is a learner and a voter`);
  }
  for (const id of learnersNext) {
    invariant(voters.outgoing.has(id), `${id} is in learnersNext but is not an outgoing voter`);
    invariant(!voters.incoming.has(id), `${id} is in learnersNext and is an incoming voter`);
  }
  invariant(voters.isJoint || !autoLeave, "autoLeave requires a joint configuration");
}

export function toConfState(config: Configuration): ConfState {
  return {
    voters: ascending(config.voters.incoming),
    votersOutgoing: ascending(config.voters.outgoing),
    learners: ascending(config.learners),
    learnersNext: ascending(config.learnersNext),
    autoLeave: config.autoLeave,
  };
}

export function ascending(ids: Iterable<RaftId>): readonly RaftId[] {
  return [...ids].sort((a, b) => a - b);
}
