// The managers' replicated log, which implements the store's Proposer. It connects proposals, read barriers, membership
// changes and leadership to one driver loop.

import type { BasicStatus, Entry, Index, RaftId, Status, StepError, Term } from "raft-ts";
import { assert } from "../../../proto/base/assert.ts";
import { SwarmError, errorText, notFound, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import type { StoreChanges } from "../../../proto/gen/control.ts";
import { type ReleaseInfo, THIS_RELEASE } from "../../../proto/model/levels.ts";
import { decodeStored } from "../../../proto/model/stored-changes.ts";
import type { OnCommit, ProposalResult, Proposer } from "../store/proposer.ts";
import { ProposalBatching } from "./proposal-batching.ts";
import { LeaderHealthCheck } from "./leader-health.ts";
import type { Member } from "./membership.ts";
import { type ChangeRequest, MembershipChanges, unreadableEntryError } from "./membership-change.ts";
import {
  type GroupState,
  type MemberView,
  fullDisksNote,
  isBlockedByDisks,
  noQuorumMessage,
  successorOf,
  viewMembers,
} from "./membership-view.ts";
import { Proposals, type Submitted } from "./proposals.ts";
import { Reads } from "./reads.ts";
import { ReplicatedLogLoop } from "./replicated-log-loop.ts";
import type { LeadershipState, ReplicatedLogOptions } from "./replicated-log-options.ts";
import type { LogSnapshotMeta } from "./replicated-log-storage.ts";
import { Waits } from "./replicated-log-waits.ts";
import { ELECTION_MS } from "./ticker.ts";

const TRANSFER_TIMEOUT_MS = 2 * ELECTION_MS;
const REMOVED = "this manager was removed from the cluster's managers";

export class ReplicatedLog implements Proposer {
  readonly #options: ReplicatedLogOptions;
  readonly #loop: ReplicatedLogLoop;
  readonly #gathering: ProposalBatching;
  readonly #proposals: Proposals;
  readonly #reads: Reads;
  readonly #changes: MembershipChanges;
  readonly #waits: Waits = new Waits();
  readonly #handOver: LeaderHealthCheck;
  readonly #listeners = new Set<() => void>();
  /** The term in which this node won the election, or undefined if it is not the leader. */
  #leadTerm: Term | undefined;
  #diskFull: string | undefined;
  #ending: SwarmError | undefined;
  /** The state that listeners were last notified of. */
  #lastNotified: readonly unknown[] = [];

  private constructor(
    options: ReplicatedLogOptions,
    newest: { readonly meta: LogSnapshotMeta; readonly bytes: Uint8Array } | undefined,
  ) {
    const { clock, random } = options;
    this.#options = options;
    this.#handOver = new LeaderHealthCheck(clock);
    this.#loop = new ReplicatedLogLoop(options, {
      newest,
      hooks: {
        beforeTurn: () => {
          this.#proposals.flush();
          this.#reads.flush();
        },
        afterTurn: (status) => this.#afterTurn(status),
        onRead: (state) => this.#reads.answered(state),
        onChanges: (entry) => {
          if (!this.#proposals.committed(entry)) options.target.apply(decode(entry), entry.index, entry.data);
        },
        onApplied: (entry) => {
          options.target.reached?.(entry.index);
          this.#proposals.applied(entry);
          this.#changes.applied(entry);
        },
        onSnapshot: ({ index, bytes }) => {
          this.#proposals.giveUp("this manager fell behind the others");
          this.#changes.leadershipLost();
          options.target.restore(bytes, index);
        },
        onTick: (lateMs) => this.#tick(lateMs),
        onDurable: (tookMs) => this.#handOver.appended(tookMs),
        onFull: (reason) => this.#onFull(reason),
        isDiskFull: () => this.#diskFull !== undefined,
        onEnd: (error) => this.#onEnd(error),
      },
    });
    const wake = (): void => this.#loop.wake();
    const rejection = (): string | undefined => this.#rejection();
    this.#gathering = new ProposalBatching({ clock, busySinceMs: () => this.#loop.appendSinceMs, wake });
    const shouldWait = (): boolean => this.#gathering.shouldWait();
    this.#proposals = new Proposals({ clock, rejection, submit: (batch) => this.#submit(batch), shouldWait, wake });
    const request = (context: Uint8Array): StepError | null => this.#loop.node.readIndex(context);
    this.#reads = new Reads({ clock, random, request, why: () => this.#unavailable(), wake });
    this.#changes = new MembershipChanges({
      random,
      waits: this.#waits,
      nowMs: () => clock.monotonicMs(),
      membership: () => this.#loop.membership,
      views: () => this.members(),
      assertLeader: () => this.#assertLeader(),
      propose: (change) => this.#proposeChange(change),
    });
  }

  /** Restores the latest snapshot into the target and applies the committed entries after it. Throws storage errors. */
  static async open(options: ReplicatedLogOptions, signal: AbortSignal): Promise<ReplicatedLog> {
    const { storage, target, logger } = options;
    const snapshot = await storage.loadSnapshot();
    signal.throwIfAborted();
    if (snapshot !== undefined) target.restore(snapshot.bytes, snapshot.meta.index);
    const log = new ReplicatedLog(options, snapshot);
    log.#loop.replay();
    logger.info("the log is open", { snapshot: snapshot?.meta.index ?? 0, last: storage.lastIndex() });
    return log;
  }

  /** Participates in the group until the signal aborts or the log is closed. Rejects if this node must stop. */
  run(signal: AbortSignal): Promise<void> {
    return this.#loop.run(signal);
  }

  /** Reports in-flight proposals as ambiguous, finishes the current write and closes the storage. Idempotent. */
  close(): Promise<void> {
    return this.#loop.close();
  }

  /** The address is empty if this node is not a member yet, or no longer is. */
  get self(): Member {
    const { raftId, nodeId } = this.#options.storage.meta;
    return this.#loop.peers.find(raftId) ?? { raftId, nodeId, addr: "" };
  }

  /** The reason, while the disk is full. */
  get diskFull(): string | undefined {
    return this.#diskFull;
  }

  /** Whether this node was removed from the group. It will never receive anything again under this raft id. */
  get isRemoved(): boolean {
    return this.#loop.isRemoved;
  }

  get appliedIndex(): Index {
    return this.#loop.applied.index;
  }

  /** Takes a snapshot soon, unless the latest one holds every applied entry. */
  requestSnapshot(): void {
    this.#loop.requestSnapshot();
  }

  get commitTimes(): Proposals["commitTimes"] {
    return this.#proposals.commitTimes;
  }

  status(): LeadershipState {
    const status = this.#loop.node.basicStatus();
    const isLeader = this.#leads(status);
    const leader = status.role === "leader" && !isLeader ? undefined : this.#loop.peers.find(status.leader);
    const role = isLeader ? "leader" : status.role === "follower" ? "follower" : "candidate";
    return { role, term: status.hard.term, leader };
  }

  /** Whether this member knows that no change can be committed, although there may be a leader. */
  get isBlocked(): boolean {
    return this.#proposals.isStuck || this.#diskObstacle() !== undefined;
  }

  members(): readonly MemberView[] {
    return viewMembers(this.#groupState(this.#loop.node.status()));
  }

  /**
   * Calls the listener after leadership, membership or `isRemoved` changes. The listener must be fast and must not
   * throw.
   */
  subscribe(listener: () => void): () => void {
    // Wrap the listener, so that the same function can subscribe twice.
    const entry = (): void => listener();
    this.#listeners.add(entry);
    return () => {
      this.#listeners.delete(entry);
    };
  }

  propose(changes: StoreChanges, onCommit: OnCommit): Promise<ProposalResult> {
    return this.#proposals.propose(changes, onCommit);
  }

  /**
   * Resolves when everything committed before the call is applied locally. Throws Unavailable if no majority confirms
   * within 5 s, or the signal's reason.
   */
  readBarrier(signal: AbortSignal): Promise<void> {
    if (this.isRemoved) return Promise.reject(unavailable(REMOVED));
    return this.#reads.barrier(signal);
  }

  /** Leader only. Throws AlreadyExists if the node is a member, and Unavailable if the outcome is unknown. */
  addLearner(member: Omit<Member, "raftId">, signal: AbortSignal): Promise<Member> {
    return this.#changes.addLearner(member, signal);
  }

  /** Leader only. Makes a learner a voter. Throws FailedPrecondition if it is behind or unreachable. Idempotent. */
  promote(raftId: RaftId, signal: AbortSignal): Promise<void> {
    return this.#changes.promote(raftId, signal);
  }

  /**
   * Leader only. Throws FailedPrecondition if the remaining voters would have no reachable majority, and NotFound for a
   * non-member.
   */
  removeMember(raftId: RaftId, signal: AbortSignal): Promise<void> {
    return this.#changes.removeMember(raftId, signal);
  }

  /** Leader only. */
  updateAddress(member: Member, signal: AbortSignal): Promise<void> {
    return this.#changes.updateAddress(member, signal);
  }

  /**
   * Leader only. Resolves when another member is the leader. `to` defaults to the most up-to-date reachable voter.
   * Throws Unavailable if the target does not take over, and FailedPrecondition if there is no candidate.
   */
  async transferLeadership(to: RaftId | undefined, signal: AbortSignal): Promise<void> {
    this.#assertLeader();
    const { node } = this.#loop;
    const self = this.#options.storage.meta.raftId;
    const successor = to ?? successorOf(this.#groupState(node.status()));
    if (successor === undefined) {
      const fix = fullDisksNote(this.members().filter((view) => !view.isSelf)) || "; start or reconnect one first";
      throw preconditionError(`no other manager that could become leader is reachable${fix}`);
    }
    if (successor === self) return;
    const target = this.members().find((view) => view.raftId === successor);
    if (target === undefined || target.isLearner) throw notFound(`no voting manager has the raft id ${successor}`);
    const { term } = node.basicStatus().hard;
    this.#loop.guard(() => node.transferLeader(successor));
    const late = (): Error => unavailable(`manager ${target.addr} did not take over; this manager remains the leader`);
    await this.#waits.until(
      () => {
        const { hard, leader } = node.basicStatus();
        return hard.term > term && leader !== 0 && leader !== self ? true : undefined;
      },
      { deadlineMs: this.#options.clock.monotonicMs() + TRANSFER_TIMEOUT_MS, late, signal },
    );
  }

  #afterTurn(status: BasicStatus): void {
    const { index } = this.#loop.applied;
    this.#followLeadership(status);
    this.#proposals.advance({ applied: index, term: status.hard.term });
    this.#reads.advance(index);
    this.#waits.poll(this.#options.clock.monotonicMs());
    this.#notify(status);
  }

  #followLeadership(status: BasicStatus): void {
    const leadTerm = status.role === "leader" ? status.hard.term : undefined;
    if (leadTerm === this.#leadTerm) return;
    const wasLeader = this.#leadTerm !== undefined;
    this.#leadTerm = leadTerm;
    if (!wasLeader) return;
    this.#proposals.dropQueued("this manager is no longer the leader");
    this.#changes.leadershipLost();
    this.#loop.cancelSending();
  }

  #notify(status: BasicStatus): void {
    const { hard, role, leader } = status;
    const current = [hard.term, role, leader, this.#leads(status), this.#loop.peers.version, this.isRemoved];
    if (current.every((each, i) => each === this.#lastNotified[i])) return;
    this.#lastNotified = current;
    for (const listener of [...this.#listeners]) listener();
  }

  #tick(lateMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#proposals.expire(nowMs, () => this.#diskObstacle());
    this.#reads.tick(nowMs);
    this.#judgeHealth(this.#options.loopDelayMs?.() ?? lateMs);
  }

  /** Transfers leadership if this leader is too slow. */
  #judgeHealth(loopDelayMs: number): void {
    const { appendSinceMs, node } = this.#loop;
    const timeoutFactor = this.#options.timeoutFactor?.();
    const reason = this.#handOver.check({ loopDelayMs, timeoutFactor, appendSinceMs, full: this.#diskFull });
    if (reason === undefined) return;
    const status = node.status();
    const successor = this.#leads(status) ? successorOf(this.#groupState(status)) : undefined;
    if (successor === undefined || !this.#handOver.mayTry()) return;
    this.#options.logger.warn("this manager is unhealthy; transferring leadership", { reason });
    node.transferLeader(successor);
  }

  #submit(batch: readonly Uint8Array[]): Submitted {
    const { node } = this.#loop;
    const before = node.basicStatus();
    if (node.propose(batch) !== null) {
      const reason =
        before.transferTo === 0 ? this.#unavailable().message : "leadership is being transferred; try again shortly";
      return { kind: "dropped", reason };
    }
    const after = node.basicStatus();
    assert(after.lastIndex === before.lastIndex + batch.length, "a batch enters the log as a whole");
    return { kind: "taken", firstIndex: before.lastIndex + 1, term: after.hard.term };
  }

  #proposeChange({ type, raftId, context }: ChangeRequest): { readonly index: Index; readonly term: Term } | StepError {
    const { node } = this.#loop;
    const changes = [{ type, nodeId: raftId }];
    const error = node.proposeConfChange({ transition: "auto", changes, context }, "single");
    this.#loop.wake();
    const { lastIndex, hard } = node.basicStatus();
    return error ?? { index: lastIndex, term: hard.term };
  }

  #onFull(reason: string | undefined): void {
    this.#diskFull = reason;
    if (reason === undefined) this.#options.logger.info("the disk is writable again");
    else this.#options.logger.error("the disk is full", { reason });
  }

  #onEnd(error: SwarmError): void {
    this.#ending = error;
    this.#gathering.stop();
    this.#proposals.giveUp(error.message);
    this.#changes.leadershipLost();
    this.#reads.fail(error);
    this.#waits.fail(error);
  }

  #leads(status: BasicStatus): boolean {
    return status.role === "leader" && this.#loop.applied.term === status.hard.term && !this.isRemoved;
  }

  #groupState(status: Status): GroupState {
    const { raftId } = this.#options.storage.meta;
    const { peers, membership } = this.#loop;
    const byAnswers = status.role === "leader";
    const programOf = (id: RaftId): ReleaseInfo | undefined =>
      id === raftId ? THIS_RELEASE : this.#loop.programOf(id);
    const isReachable = (id: RaftId): boolean => peers.isReachable(id, { byAnswers });
    return { self: raftId, status, membership, isReachable, programOf, isDiskFull: (id) => this.#loop.isDiskFull(id) };
  }

  /** Returns why proposals cannot be accepted, or undefined if they can. */
  #rejection(): string | undefined {
    if (this.#ending !== undefined) return this.#ending.message;
    if (!this.#loop.isRunning) return "the manager is not running yet";
    if (this.isRemoved) return REMOVED;
    return (
      this.#diskObstacle() ?? (this.#leads(this.#loop.node.basicStatus()) ? undefined : this.#unavailable().message)
    );
  }

  /** Followers with full disks still respond to heartbeats, so the leader stays in office and cannot commit. */
  #diskObstacle(): string | undefined {
    if (this.#diskFull !== undefined) return `the manager's disk is full: ${this.#diskFull}`;
    if (!this.#loop.membership.conf.voters.some((id) => this.#loop.isDiskFull(id))) return undefined;
    const views = this.members();
    return isBlockedByDisks(views) ? `too few managers can store changes${fullDisksNote(views)}` : undefined;
  }

  /** Explains why this manager cannot commit. */
  #unavailable(): SwarmError {
    const { role, leader } = this.status();
    if (this.isRemoved) return unavailable(REMOVED);
    if (role === "leader" || leader === undefined)
      return new SwarmError("Unavailable", noQuorumMessage(this.members()), { reason: because("no-leader") });
    const message = `this manager is not the leader; send the request to ${leader.addr}`;
    return new SwarmError("Unavailable", message, { reason: because("leader-lost") });
  }

  #assertLeader(): void {
    if (this.#loop.isRunning && this.#leads(this.#loop.node.basicStatus())) return;
    throw new SwarmError("NotLeader", this.#rejection() ?? this.#unavailable().message);
  }
}

function decode(entry: Entry): StoreChanges {
  try {
    return decodeStored(entry.data);
  } catch (error) {
    throw unreadableEntryError(entry, errorText(error));
  }
}
