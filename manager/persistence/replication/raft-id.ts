// Generates a new member's id. Ids are never reused, so a removed member's messages cannot be mistaken for a new
// member's.

import { RAFT_ID_MAX, type RaftId } from "raft-ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Membership } from "./membership.ts";

const HALF_BITS = 26;

export function newRaftId(random: Random, membership: Membership): RaftId {
  const used = new Set([...membership.members.map((member) => member.raftId), ...membership.removed]);
  for (;;) {
    // One random integer has fewer bits than an id, so combine two.
    const id = random.int(0, 2 ** (HALF_BITS + 1)) * 2 ** HALF_BITS + random.int(0, 2 ** HALF_BITS);
    if (id >= 1 && id <= RAFT_ID_MAX && !used.has(id)) return id;
  }
}
