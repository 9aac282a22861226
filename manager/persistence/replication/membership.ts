// The Raft group's membership at one log index: the Raft configuration plus each member's node id and address. It is
// carried in the context of configuration entries and in snapshots, always as of their own index.

import { type ConfState, EMPTY_CONF_STATE, type RaftId } from "raft-ts";
import { type RaftMember, RaftMembershipState } from "../../../proto/gen/raft.ts";

export interface Member {
  readonly raftId: RaftId;
  readonly nodeId: string;
  /** host:port */
  readonly addr: string;
}

export interface Membership {
  readonly conf: ConfState;
  /** The members of `conf`, sorted by id. */
  readonly members: readonly Member[];
  /** The ids of the last 1,000 removed members, oldest first. */
  readonly removed: readonly RaftId[];
}

export const NO_MEMBERSHIP: Membership = { conf: EMPTY_CONF_STATE, members: [], removed: [] };

const REMOVED_MAX = 1_000;

/**
 * Returns the membership after a change. `conf` comes from the core, and `member` from the entry's context, if it has
 * one.
 */
export function nextMembership(
  before: Membership,
  change: { readonly conf: ConfState; readonly member: Member | undefined },
): Membership {
  const { conf, member } = change;
  const ids = new Set([...conf.voters, ...conf.learners, ...conf.votersOutgoing, ...conf.learnersNext]);
  const known = new Map(
    [...before.members, ...(member === undefined ? [] : [member])].map((each) => [each.raftId, each]),
  );
  const members = [...ids].sort((a, b) => a - b).map((raftId) => known.get(raftId) ?? { raftId, nodeId: "", addr: "" });
  const gone = before.members.map((each) => each.raftId).filter((id) => !ids.has(id) && !before.removed.includes(id));
  return { conf, members, removed: [...before.removed, ...gone].slice(-REMOVED_MAX) };
}

export function membershipToWire({ conf, members, removed }: Membership): RaftMembershipState {
  return { ...conf, members, removed };
}

export function membershipFromWire(wire: RaftMembershipState): Membership {
  const { members, removed, ...conf } = wire;
  return { conf, members: members.map(memberFromWire), removed };
}

function memberFromWire({ raftId, nodeId, addr }: RaftMember): Member {
  return { raftId, nodeId, addr };
}
