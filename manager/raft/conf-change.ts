// Configuration changes, which the leader proposes and every member applies once committed. A single-member change
// takes one step. Other changes, and those that request it, go through joint consensus (Raft thesis 4.3).

import type { RaftId } from "./ids.ts";

/** updateNode has no effect in the core. Applications use it to carry their own data in the context. */
export type ConfChangeType = "addNode" | "removeNode" | "updateNode" | "addLearnerNode";

export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  /** 0 is ignored. */
  readonly nodeId: RaftId;
}

/**
 * "auto" uses joint consensus only if needed and leaves it automatically. "implicit" always uses it and leaves it
 * automatically. "explicit" always uses it and leaves it when an empty change is proposed.
 */
export type ConfChangeTransition = "auto" | "implicit" | "explicit";

/** A change without members leaves the joint configuration. */
export interface ConfChange {
  readonly transition: ConfChangeTransition;
  readonly changes: readonly ConfChangeSingle[];
  /** Application data, opaque to the core. */
  readonly context: Uint8Array;
}

export function leavesJoint(change: ConfChange): boolean {
  return change.changes.length === 0 && change.transition === "auto";
}

/** Whether the change needs a joint configuration, and whether that is left automatically. */
export function jointEntry(
  change: ConfChange,
): { readonly joint: false } | { readonly joint: true; autoLeave: boolean } {
  if (change.transition === "auto" && change.changes.length <= 1) return { joint: false };
  return { joint: true, autoLeave: change.transition !== "explicit" };
}
