// The stored form of a configuration, used in the log's initial state and in snapshots. It has no progress information.

import type { RaftId } from "./ids.ts";

/** Lists are sorted ascending. Invariant: votersOutgoing is empty unless the configuration is joint. */
export interface ConfState {
  /** In a joint configuration, the incoming voters. */
  readonly voters: readonly RaftId[];
  readonly learners: readonly RaftId[];
  /** In a joint configuration, the outgoing voters. */
  readonly votersOutgoing: readonly RaftId[];
  /** Outgoing voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly RaftId[];
  /** Whether the leader leaves the joint configuration automatically. */
  readonly autoLeave: boolean;
}

export const EMPTY_CONF_STATE: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

/** Whether the id is a member. Ids in learnersNext are also outgoing voters. */
export function confStateHas(conf: ConfState, id: RaftId): boolean {
  return conf.voters.includes(id) || conf.learners.includes(id) || conf.votersOutgoing.includes(id);
}
