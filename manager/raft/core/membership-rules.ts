// Computes configurations from changes and stored state, without applying them.

import type { ConfChange } from "../conf-change.ts";
import type { ConfState } from "../conf-state.ts";
import { type ChangeOutcome, changed, restored } from "../confchange/change.ts";
import type { Membership } from "../confchange/draft.ts";
import type { Raft } from "./state.ts";

export function changeMembership(raft: Raft, change: ConfChange): ChangeOutcome {
  return changed({ tracker: raft.tracker, lastIndex: raft.log.lastIndex() }, change);
}

/** Returns why the change is invalid for the current configuration, or null if it is valid. */
export function checkConfChange(raft: Raft, change: ConfChange): string | null {
  const outcome = changeMembership(raft, change);
  return outcome.kind === "ok" ? null : outcome.reason;
}

/** Rebuilds a stored configuration. */
export function membershipOf(raft: Raft, conf: ConfState): Membership {
  return restored({ tracker: raft.tracker, lastIndex: raft.log.lastIndex() }, conf);
}
