// The driver's interface to one Raft node: messages and ticks go in, and a Ready comes out. It is synchronous and has
// no I/O or clock. It throws only on misuse by the driver, never because of a peer's message.

import { invariant } from "./assert.ts";
import type { ConfChange } from "./conf-change.ts";
import { encodeConfChange } from "./conf-change-codec.ts";
import { checkMessage } from "./check-message.ts";
import type { ConfState } from "./conf-state.ts";
import { type RaftConfig, resolveConfig } from "./config.ts";
import { applyConfChange, restoreMembership } from "./core/membership.ts";
import { Raft } from "./core/state.ts";
import { becomeFollower } from "./core/roles.ts";
import { step } from "./core/step.ts";
import { storageAppend, storageAppendResp, storageApply, storageApplyResp } from "./core/storage-messages.ts";
import { tick } from "./core/tick.ts";
import { ENTRY_NORMAL, type Entry } from "./entry.ts";
import { type Index, NONE, type RaftId, isStorageThread } from "./ids.ts";
import { type HardState, sameHardState } from "./log-reader.ts";
import { type Message, isLocalMessage, isResponse, message } from "./message.ts";
import type { Ready, SoftState, StepError } from "./ready.ts";
import type { BasicStatus, Status } from "./status.ts";
import { viewBasicStatus, viewStatus } from "./core/view.ts";

export class RawNode {
  readonly #raft: Raft;
  readonly #async: boolean;
  #previousSoft: SoftState;
  #previousHard: HardState;
  /** Synchronous mode: responses to this node itself, which advance() steps. */
  #onAdvance: Message[] = [];
  #isAdvanceDue = false;

  /** Starts a node from its storage. Asserts that the config and the storage are valid. */
  constructor(config: RaftConfig) {
    const resolved = resolveConfig(config);
    const raft = new Raft(resolved);
    this.#raft = raft;
    this.#async = resolved.asyncStorageWrites;
    const { hard, conf } = resolved.storage.initialState();
    restoreMembership(raft, { conf, index: resolved.applied });
    invariant(
      hard.commit <= raft.log.lastIndex(),
      `stored commit ${hard.commit} is beyond the last entry ${raft.log.lastIndex()}: the log lost its end`,
    );
    // The stored commit index may be before the first or the applied entry, because a snapshot can be stored before the
    // commit index that allowed it.
    raft.log.commitTo(Math.max(hard.commit, resolved.applied));
    raft.term = hard.term;
    raft.vote = hard.vote;
    if (resolved.applied > 0) raft.log.appliedTo(resolved.applied, 0);
    becomeFollower(raft, { term: raft.term, leader: NONE });
    raft.trace({
      kind: "started",
      voters: [...raft.tracker.config.voters.ids()].sort((a, b) => a - b),
      term: raft.term,
      commit: raft.log.committed,
      applied: raft.log.applied,
      last: raft.log.lastId(),
    });
    this.#previousSoft = raft.softState;
    this.#previousHard = raft.hardState;
  }

  /** Advances the logical clock by one tick. */
  tick(): void {
    tick(this.#raft);
  }

  /** Processes a message from a peer or from this node's storage threads. */
  step(m: Message): StepError | null {
    const fromThread = isStorageThread(m.from);
    if (isLocalMessage(m.type) && !fromThread) return { kind: "local" };
    if (!fromThread) {
      const detail = checkMessage(this.#raft.id, m);
      if (detail !== null) return { kind: "malformed", detail };
      if (isResponse(m.type) && !this.#raft.tracker.progress.has(m.from)) return { kind: "not-found" };
    }
    return step(this.#raft, m);
  }

  /** Starts an election without waiting for the timeout. */
  campaign(): StepError | null {
    return this.#stepLocal("hup");
  }

  /** Proposes a batch, which is appended or dropped as a unit. Followers forward it to the leader. */
  propose(data: readonly Uint8Array[]): StepError | null {
    invariant(data.length > 0, "a proposal holds at least one entry");
    const entries = data.map((bytes) => ({ term: 0, index: 0, type: ENTRY_NORMAL, data: bytes }) satisfies Entry);
    return step(this.#raft, message({ type: "prop", from: this.#raft.id, entries }));
  }

  /**
   * Proposes a configuration change, which takes effect when it is applied. A leader that rejects it appends an empty
   * entry instead and gives the reason in a trace event. The "single" form is for one change without a transition.
   */
  proposeConfChange(change: ConfChange, form: "single" | "batch" = "batch"): StepError | null {
    const entry: Entry = { term: 0, index: 0, ...encodeConfChange(change, form) };
    return step(this.#raft, message({ type: "prop", from: this.#raft.id, entries: [entry] }));
  }

  /**
   * Applies a committed change that decodeConfChange read from the entry at `index`. Call it once per change, in order,
   * before reporting the entry as applied. Returns the configuration to store with the next snapshot, or null if a
   * received snapshot supersedes the entry, which must then be skipped.
   */
  applyConfChange(change: ConfChange, index: Index): ConfState | null {
    return applyConfChange(this.#raft, change, index);
  }

  /** Requests an index from which reads are linearizable. The result is a ReadState with the same context. */
  readIndex(context: Uint8Array): StepError | null {
    return step(this.#raft, message({ type: "readIndex", from: this.#raft.id, context }));
  }

  /** Asks the current leader to transfer leadership to the member. */
  transferLeader(to: RaftId): void {
    step(this.#raft, message({ type: "transferLeader", from: to }));
  }

  /** Forgets the leader without changing the term, so that this node grants pre-votes immediately. */
  forgetLeader(): void {
    this.#stepLocal("forgetLeader");
  }

  /** Reports that the last messages to the peer were not delivered. */
  reportUnreachable(id: RaftId): void {
    step(this.#raft, message({ type: "unreachable", from: id }));
  }

  /**
   * Reports whether the peer stored a snapshot. Failures must be reported, because the peer gets only heartbeats until
   * there is a report or it acknowledges the snapshot.
   */
  reportSnapshot(id: RaftId, ok: boolean): void {
    step(this.#raft, message({ type: "snapStatus", from: id, reject: !ok }));
  }

  /** Overrides the election timeout until it is next randomized. For tests and election priorities. */
  setElectionTimeout(ticks: number): void {
    this.#raft.electionTimeout = ticks;
  }

  hasReady(): boolean {
    const raft = this.#raft;
    if (this.#isAdvanceDue) return false;
    return (
      this.#softChange() !== null ||
      this.#hardChange() !== null ||
      raft.log.nextUnstableSnapshot() !== null ||
      raft.messages.length > 0 ||
      raft.messagesAfterAppend.length > 0 ||
      raft.log.hasNextUnstable() ||
      raft.log.hasNextCommitted(!this.#async) ||
      raft.readStates.length > 0
    );
  }

  /** Returns the pending work and marks it as accepted. In synchronous mode, call advance() before the next ready(). */
  ready(): Ready {
    invariant(!this.#isAdvanceDue, "the last Ready awaits its advance()");
    const raft = this.#raft;
    const writes = {
      hardState: this.#hardChange(),
      entries: raft.log.nextUnstable(),
      snapshot: raft.log.nextUnstableSnapshot(),
    };
    const { hardState } = writes;
    const committedEntries = raft.log.nextCommitted(!this.#async);
    const ready: Ready = {
      ...writes,
      softState: this.#softChange(),
      readStates: raft.readStates,
      committedEntries,
      messages: this.#async ? this.#asyncMessages(writes, committedEntries) : this.#syncMessages(),
      mustSync:
        writes.entries.length > 0 ||
        (hardState !== null &&
          (hardState.term !== this.#previousHard.term || hardState.vote !== this.#previousHard.vote)),
    };
    this.#accept(ready);
    return ready;
  }

  /** Synchronous mode: reports that the last Ready was stored, sent and applied. */
  advance(): void {
    invariant(!this.#async, "advance() must not be called with asynchronous storage");
    invariant(this.#isAdvanceDue, "advance() follows ready()");
    this.#isAdvanceDue = false;
    const answers = this.#onAdvance;
    this.#onAdvance = [];
    for (const m of answers) step(this.#raft, m);
  }

  status(): Status {
    return viewStatus(this.#raft);
  }

  /** A cheaper status() for frequent callers. */
  basicStatus(): BasicStatus {
    return viewBasicStatus(this.#raft);
  }

  #stepLocal(type: "hup" | "forgetLeader"): StepError | null {
    return step(this.#raft, message({ type, from: this.#raft.id }));
  }

  #softChange(): SoftState | null {
    const soft = this.#raft.softState;
    const previous = this.#previousSoft;
    return soft.leader === previous.leader && soft.role === previous.role ? null : soft;
  }

  #hardChange(): HardState | null {
    const hard = this.#raft.hardState;
    return sameHardState(hard, this.#previousHard) ? null : hard;
  }

  #syncMessages(): readonly Message[] {
    const raft = this.#raft;
    return [...raft.messages, ...raft.messagesAfterAppend.filter((m) => m.to !== raft.id)];
  }

  #asyncMessages(
    writes: Pick<Ready, "hardState" | "entries" | "snapshot">,
    committed: readonly Entry[],
  ): readonly Message[] {
    const append = storageAppend(this.#raft, writes);
    const messages = [...this.#raft.messages];
    if (append !== null) messages.push(append);
    if (committed.length > 0) messages.push(storageApply(this.#raft, committed));
    return messages;
  }

  #accept(ready: Ready): void {
    const raft = this.#raft;
    this.#previousSoft = ready.softState ?? this.#previousSoft;
    this.#previousHard = ready.hardState ?? this.#previousHard;
    if (!this.#async) {
      this.#isAdvanceDue = true;
      this.#onAdvance = raft.messagesAfterAppend.filter((m) => m.to === raft.id);
      const stored = storageAppendResp(raft, ready.snapshot);
      if (stored !== null) this.#onAdvance.push(stored);
      if (ready.committedEntries.length > 0) this.#onAdvance.push(storageApplyResp(raft, ready.committedEntries));
    }
    raft.readStates = [];
    raft.messages = [];
    raft.messagesAfterAppend = [];
    raft.log.acceptUnstable();
    raft.log.acceptApplying(ready.committedEntries, !this.#async);
  }
}
