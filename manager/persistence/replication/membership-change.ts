// Validates and performs membership changes on the leader, one at a time. Each is proposed and then awaited until its
// entry is applied or replaced.

import {
  type ConfChange,
  type ConfChangeType,
  type Entry,
  type Index,
  type RaftId,
  type StepError,
  type Term,
  decodeConfChange,
} from "raft-ts";
import { assert } from "../../../proto/base/assert.ts";
import { SwarmError, errorText, notFound, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { RaftMember } from "../../../proto/gen/raft.ts";
import { spareVotes, voterFaultsText } from "../../../proto/model/node-health.ts";
import type { Member, Membership } from "./membership.ts";
import { type MemberView, healthOf } from "./membership-view.ts";
import { newRaftId } from "./raft-id.ts";
import type { Waits } from "./replicated-log-waits.ts";

const CHANGE_TIMEOUT_MS = 10_000;

export interface ChangeRequest {
  readonly type: ConfChangeType;
  readonly raftId: RaftId;
  /** The encoded member, or empty if the change carries none. */
  readonly context: Uint8Array;
}

export interface MembershipChangesOptions {
  readonly random: Random;
  readonly waits: Waits;
  readonly nowMs: () => number;
  readonly membership: () => Membership;
  readonly views: () => readonly MemberView[];
  /** Throws if this node is not the leader. */
  readonly assertLeader: () => void;
  /** Returns the index and term of the appended entry, or the error. */
  readonly propose: (change: ChangeRequest) => { readonly index: Index; readonly term: Term } | StepError;
}

interface Pending {
  readonly index: Index;
  readonly term: Term;
  outcome: "pending" | "done" | "refused" | "lost";
}

export class MembershipChanges {
  readonly #options: MembershipChangesOptions;
  /** Serializes changes, because Raft allows only one at a time. */
  #last: Promise<void> = Promise.resolve();
  #pending: Pending | undefined;

  constructor(options: MembershipChangesOptions) {
    this.#options = options;
  }

  addLearner(member: Omit<Member, "raftId">, signal: AbortSignal): Promise<Member> {
    return this.#inTurn(signal, async () => {
      const membership = this.#options.membership();
      const present = membership.members.find((each) => each.nodeId === member.nodeId);
      if (present !== undefined)
        throw new SwarmError("AlreadyExists", `node ${member.nodeId} is already a manager of this cluster`);
      const added: Member = { ...member, raftId: newRaftId(this.#options.random, membership) };
      await this.#change({ type: "addLearnerNode", member: added }, signal);
      return added;
    });
  }

  promote(raftId: RaftId, signal: AbortSignal): Promise<void> {
    return this.#inTurn(signal, async () => {
      const view = this.#find(raftId);
      if (!view.isLearner) return;
      if (!view.isCaughtUp) throw preconditionError(`manager ${view.addr} has not caught up yet; try again later`);
      // A new voter counts toward the quorum immediately. With one manager, promoting an unreachable second one would
      // lose the quorum.
      if (!view.reachable)
        throw preconditionError(`manager ${view.addr} cannot be reached; start or reconnect it first`);
      if (view.isDiskFull) throw preconditionError(`the disk of manager ${view.addr} is full; free space there first`);
      await this.#change({ type: "addNode", member: memberOf(view) }, signal);
    });
  }

  removeMember(raftId: RaftId, signal: AbortSignal): Promise<void> {
    return this.#inTurn(signal, async () => {
      const view = this.#find(raftId);
      if (!view.isLearner) this.#checkQuorumWithout(view);
      await this.#change({ type: "removeNode", member: memberOf(view) }, signal);
    });
  }

  updateAddress(member: Member, signal: AbortSignal): Promise<void> {
    return this.#inTurn(signal, async () => {
      if (this.#find(member.raftId).addr === member.addr) return;
      await this.#change({ type: "updateNode", member }, signal);
    });
  }

  /** Called for every applied entry. */
  applied(entry: Entry): void {
    const pending = this.#pending;
    if (pending?.outcome !== "pending" || entry.index < pending.index) return;
    if (entry.index === pending.index && entry.term === pending.term)
      pending.outcome = entry.type === 0 ? "refused" : "done";
    else pending.outcome = "lost";
  }

  leadershipLost(): void {
    if (this.#pending?.outcome === "pending") this.#pending.outcome = "lost";
  }

  #inTurn<T>(signal: AbortSignal, action: () => Promise<T>): Promise<T> {
    const result = this.#last.then(() => {
      signal.throwIfAborted();
      this.#options.assertLeader();
      return action();
    });
    this.#last = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }

  #find(raftId: RaftId): MemberView {
    const view = this.#options.views().find((each) => each.raftId === raftId);
    if (view === undefined) throw notFound(`no manager has the raft id ${raftId}`);
    return view;
  }

  #checkQuorumWithout(gone: MemberView): void {
    const rest = this.#options.views().filter((view) => !view.isLearner && view.raftId !== gone.raftId);
    if (rest.length === 0)
      throw preconditionError(`manager ${gone.addr} is the last one: removing it would destroy the cluster`);
    const voters = rest.map((view) => ({ ...healthOf(view), addr: view.addr }));
    if (spareVotes(voters) >= 0) return;
    const fix = rest.every((view) => view.reachable) ? "free space there" : "start or reconnect them";
    throw preconditionError(
      `without manager ${gone.addr} the others have no majority, because ${voterFaultsText(voters, ({ addr }) => addr)}; ${fix} first`,
    );
  }

  async #change(
    change: { readonly type: ConfChangeType; readonly member: Member },
    signal: AbortSignal,
  ): Promise<void> {
    const { type, member } = change;
    const context = type === "removeNode" ? new Uint8Array(0) : RaftMember.encode(member).finish();
    const placed = this.#options.propose({ type, raftId: member.raftId, context });
    if ("kind" in placed) throw unavailable("the leader is not accepting changes right now; try again later");
    const pending: Pending = { ...placed, outcome: "pending" };
    this.#pending = pending;
    const outcome = await this.#options.waits.until(
      () => (pending.outcome === "pending" ? undefined : pending.outcome),
      { deadlineMs: this.#options.nowMs() + CHANGE_TIMEOUT_MS, late: () => unknownOutcomeError(member), signal },
    );
    if (outcome === "lost") throw unknownOutcomeError(member);
    if (outcome === "refused") throw unavailable("another membership change is in progress; try again shortly");
  }
}

function unknownOutcomeError({ addr }: Member): SwarmError {
  return unavailable(
    `the change of manager ${addr} may or may not have been made: the leader lost its quorum; check before retrying`,
  );
}

function memberOf({ raftId, nodeId, addr }: MemberView): Member {
  return { raftId, nodeId, addr };
}

/** Decodes a configuration change and the member in its context. Throws FailedPrecondition for an unknown encoding. */
export function readConfEntry(entry: Entry): {
  readonly change: ConfChange;
  readonly member: Member | undefined;
} {
  assert(entry.type !== 0, "a membership entry is read");
  const change = decodeConfChange(entry.type, entry.data);
  if (change === null) throw unreadableEntryError(entry, "invalid membership change");
  if (change.context.length === 0) return { change, member: undefined };
  try {
    const { raftId, nodeId, addr } = RaftMember.decode(change.context);
    return { change, member: { raftId, nodeId, addr } };
  } catch (error) {
    throw unreadableEntryError(entry, errorText(error));
  }
}

/** Builds the error for a committed entry that this version cannot read. */
export function unreadableEntryError(entry: Entry, detail: string): SwarmError {
  return preconditionError(
    `entry ${entry.index} of the Raft log cannot be read: ${detail}; it may be from a newer version`,
  );
}
