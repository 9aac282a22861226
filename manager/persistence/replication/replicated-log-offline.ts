// Offline operations on a log that is not running: bootstrapping a new cluster and forcing a new cluster from an old
// log.

import { ENTRY_CONF_CHANGE, type Entry, type HardState, type Index, RawNode, encodeConfChange } from "raft-ts";
import { assert } from "../../../proto/base/assert.ts";
import { preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { StoreChanges } from "../../../proto/gen/control.ts";
import { RaftMember } from "../../../proto/gen/raft.ts";
import { encodeStored } from "../../../proto/model/stored-changes.ts";
import { type Member, type Membership, nextMembership } from "./membership.ts";
import { readConfEntry } from "./membership-change.ts";
import type { LogMeta, LogStorage } from "./replicated-log-storage.ts";
import { ELECTION_TICKS, HEARTBEAT_TICKS } from "./ticker.ts";

/** Returns the initial log of a new cluster: one committed entry that makes its first manager the only voter. */
export function bootstrapLog(first: { readonly self: Member; readonly clusterId: string }): {
  readonly meta: LogMeta;
  readonly hard: HardState;
  readonly entries: readonly Entry[];
} {
  const { self, clusterId } = first;
  return {
    meta: { raftId: self.raftId, nodeId: self.nodeId, clusterId },
    hard: { term: 1, vote: self.raftId, commit: 1 },
    entries: [confEntry("addNode", { member: self, at: { index: 1, term: 1 } })],
  };
}

/**
 * Makes this node the only manager by committing its entire log and then removing all other members. The log must not
 * be in use. Throws FailedPrecondition if the log has no membership, and Unavailable if the write fails.
 */
export async function forceNewCluster(
  storage: LogStorage,
  options: {
    readonly self: { readonly addr: string };
    /** Committed in the same write if there were other members, whose logs may have been longer. */
    readonly ifIncomplete?: () => Promise<readonly StoreChanges[]>;
  },
): Promise<void> {
  const { raftId, nodeId } = storage.meta;
  const snapshot = await storage.loadSnapshot();
  const membership = membershipAtEnd(storage, snapshot?.meta.index ?? 0);
  if (membership.members.length === 0) {
    throw preconditionError(
      "this manager's log holds no cluster: it joined but has not received any state; restore a backup or use another manager",
    );
  }
  const { hard } = storage.initialState();
  const term = hard.term + 1;
  let index = storage.lastIndex();
  const member: Member = { raftId, nodeId, addr: options.self.addr };
  const entries: Entry[] = [confEntry("addNode", { member, at: { index: ++index, term } })];
  for (const other of membership.members) {
    if (other.raftId !== raftId) entries.push(confEntry("removeNode", { member: other, at: { index: ++index, term } }));
  }
  if (membership.members.some((other) => other.raftId !== raftId))
    for (const changes of (await options.ifIncomplete?.()) ?? [])
      entries.push({ index: ++index, term, type: 0, data: encodeStored(changes) });
  const result = await storage.append({ hard: { term, vote: raftId, commit: index }, entries });
  if (result.kind === "full") throw unavailable(`the disk is full: ${result.reason}; free some space first`);
}

function confEntry(
  type: "addNode" | "removeNode",
  what: { readonly member: Member; readonly at: { readonly index: number; readonly term: number } },
): Entry {
  const { member, at } = what;
  const context = type === "addNode" ? RaftMember.encode(member).finish() : new Uint8Array(0);
  const change = { transition: "auto", changes: [{ type, nodeId: member.raftId }], context } as const;
  return { ...at, type: ENTRY_CONF_CHANGE, data: encodeConfChange(change, "single").data };
}

/** Returns the membership after applying every entry in the log. */
function membershipAtEnd(storage: LogStorage, snapshotIndex: Index): Membership {
  const { hard, conf } = storage.initialState();
  let membership = storage.membership;
  const node = new RawNode({
    id: storage.meta.raftId,
    storage: {
      initialState: () => ({ hard: { ...hard, commit: storage.lastIndex() }, conf }),
      firstIndex: () => storage.firstIndex(),
      lastIndex: () => storage.lastIndex(),
      term: (index) => storage.term(index),
      entries: (lo, hi, maxBytes) => storage.entries(lo, hi, maxBytes),
      snapshot: () => "unavailable",
    },
    applied: snapshotIndex,
    random: () => 0,
    trace: () => undefined,
    electionTicks: ELECTION_TICKS,
    heartbeatTicks: HEARTBEAT_TICKS,
    maxApplyingBytes: 4 * 1_048_576,
  });
  while (node.hasReady()) {
    for (const entry of node.ready().committedEntries) {
      if (entry.type === 0) continue;
      const { change, member } = readConfEntry(entry);
      const next = node.applyConfChange(change, entry.index);
      if (next !== null) membership = nextMembership(membership, { conf: next, member });
    }
    node.advance();
  }
  assert(membership.conf.votersOutgoing.length === 0, "the group changes one member at a time");
  return membership;
}
