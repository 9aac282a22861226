// The driver loop around a raft-ts core. Messages, ticks and completed writes are fed to the core immediately. Its
// output is processed in turns, one turn for all events that arrived together. Proposals, reads and membership changes
// plug in through hooks.

import {
  APPEND_THREAD,
  APPLY_THREAD,
  type BasicStatus,
  ENTRY_NORMAL,
  type Entry,
  type Index,
  type Message,
  NONE,
  type RaftId,
  RawNode,
  type ReadState,
  type Ready,
  type StepError,
  type Term,
  type TraceEvent,
} from "raft-ts";
import { aborted } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import { type SwarmError, causedBy, errorText, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { ReleaseInfo } from "../../../proto/model/levels.ts";
import { AppendLoop } from "./append-loop.ts";
import { ApplyLoop } from "./apply-loop.ts";
import { LevelGuard } from "./level-guard.ts";
import { type Membership, nextMembership } from "./membership.ts";
import { readConfEntry } from "./membership-change.ts";
import type { ReplicatedLogOptions } from "./replicated-log-options.ts";
import { Peers } from "./replicated-log-peers.ts";
import { Snapshots } from "./replicated-log-snapshots.ts";
import type { LogSnapshotMeta } from "./replicated-log-storage.ts";
import { traceLogger } from "./replicated-log-trace.ts";
import { ELECTION_TICKS, HEARTBEAT_TICKS, Ticker } from "./ticker.ts";
import type { Transport } from "./transport.ts";

/** Limit on the entry bytes in one message. At least one entry is always sent. */
const MESSAGE_BYTES_MAX = 512 * 1024;
const APPLYING_BYTES_MAX = 4 * 1_048_576;
const INFLIGHT_BYTES_MAX = 32 * 1_048_576;

/** Hooks are called within a turn or a step. An exception from a hook stops the loop. */
export interface LoopHooks {
  /** Called at the start of a turn to submit queued work to the core. */
  readonly beforeTurn: () => void;
  readonly afterTurn: (status: BasicStatus) => void;
  readonly onRead: (state: ReadState) => void;
  /** Called for each committed entry with changes, in log order. */
  readonly onChanges: (entry: Entry) => void;
  /** Called after any entry has been applied. */
  readonly onApplied: (entry: Entry) => void;
  /** Called when a received snapshot replaces the state. */
  readonly onSnapshot: (snapshot: { readonly index: Index; readonly bytes: Uint8Array }) => void;
  readonly onTick: (lateMs: number) => void;
  readonly onDurable: (tookMs: number) => void;
  /** Called with the reason when the disk is full, and with undefined when it has space again. */
  readonly onFull: (reason: string | undefined) => void;
  readonly isDiskFull: () => boolean;
  /** Called when the loop stops. */
  readonly onEnd: (error: SwarmError) => void;
}

export class ReplicatedLogLoop {
  readonly node: RawNode;
  readonly peers: Peers;
  readonly #options: ReplicatedLogOptions;
  readonly #hooks: LoopHooks;
  readonly #transport: Transport;
  readonly #levels: LevelGuard = new LevelGuard((id) => this.#transport.programOf(id));
  readonly #append: AppendLoop;
  readonly #apply: ApplyLoop;
  readonly #snapshots: Snapshots;
  readonly #ticker: Ticker;
  readonly #ended = new AbortController();
  #phase: "opening" | "opened" | "running" | "ended" = "opening";
  #failure: { readonly error: unknown } | undefined;
  #closing: Promise<void> | undefined;
  #isTurnDue = false;
  #ticks = 0;
  #membership: Membership;
  #applied: { readonly index: Index; readonly term: Term };
  #wasNotifiedOfRemoval = false;
  #hasAcceptedSnapshot = false;

  constructor(
    options: ReplicatedLogOptions,
    parts: {
      readonly newest: { readonly meta: LogSnapshotMeta; readonly bytes: Uint8Array } | undefined;
      readonly hooks: LoopHooks;
    },
  ) {
    const { storage, clock, random, logger } = options;
    const { newest, hooks } = parts;
    const { raftId } = storage.meta;
    this.#options = options;
    this.#hooks = hooks;
    this.#membership = newest?.meta.membership ?? storage.membership;
    this.#applied = { index: newest?.meta.index ?? 0, term: newest?.meta.term ?? 0 };
    const logTrace = traceLogger(logger);
    this.node = new RawNode({
      id: raftId,
      storage,
      random: (below) => random.int(0, below),
      trace: (event) => {
        options.trace?.(event);
        logTrace(event);
        this.#observe(event);
      },
      electionTicks: ELECTION_TICKS,
      heartbeatTicks: HEARTBEAT_TICKS,
      applied: this.#applied.index,
      asyncStorageWrites: true,
      disableProposalForwarding: true,
      maxMessageBytes: MESSAGE_BYTES_MAX,
      maxApplyingBytes: APPLYING_BYTES_MAX,
      maxInflightBytes: INFLIGHT_BYTES_MAX,
    });
    this.#append = new AppendLoop({
      storage,
      clock,
      random,
      deliver: (responses) => this.guard(() => this.#deliver(responses)),
      install: (work) => this.#snapshots.install(work),
      onFull: (reason) => this.guard(() => hooks.onFull(reason)),
      onDurable: hooks.onDurable,
      onFailure: (error) => this.#fail(error),
    });
    this.#apply = new ApplyLoop({
      clock,
      apply: (entry) => this.#applyEntry(entry),
      deliver: (responses) => this.#deliver(responses),
      resume: (work) => this.guard(work),
    });
    this.#snapshots = new Snapshots({
      clock,
      storage,
      logger,
      every: options.snapshotEvery,
      newest: newest?.meta,
      transport: () => this.#transport,
      applied: () => ({ meta: { ...this.#applied, membership: this.#membership }, pieces: options.snapshot }),
      report: (peer, ok) => this.guard(() => this.node.reportSnapshot(peer, ok)),
      step: (message) => this.#stepSnapshot(message),
      restored: (meta, bytes) => this.#restored(meta, bytes),
      onFailure: (error) => this.#fail(error),
      signal: this.#ended.signal,
    });
    this.#ticker = new Ticker({ clock, onTick: (lateMs) => this.guard(() => this.#tick(lateMs)) });
    this.#transport = options.transport({
      receive: (messages) => this.guard(() => this.#receive(messages)),
      receiveSnapshot: async (snapshot, signal) => {
        if (!this.isRunning) throw unavailable("the manager is not running");
        if (!this.#hears(snapshot.message.from)) throw unavailable("snapshot rejected: another manager is the leader");
        await this.#snapshots.receive(snapshot, signal);
      },
      unreachable: (id) => this.guard(() => this.node.reportUnreachable(id)),
      removed: () => this.guard(() => this.#onRemoved()),
      isRemoved: (id) => this.peers.isRemoved(id),
      isDiskFull: hooks.isDiskFull,
      rejection: (reported) => this.#levels.rejection(reported),
      introduced: (member) => this.guard(() => this.peers.introduced(member)),
    });
    this.peers = new Peers({ self: raftId, clock, transport: this.#transport, seeds: options.seeds ?? [] });
    this.peers.setMembership(this.#membership);
    if (newest !== undefined) this.#levels.applied(newest.bytes);
  }

  get isRunning(): boolean {
    return this.#phase === "running";
  }

  get membership(): Membership {
    return this.#membership;
  }

  /** The last applied entry. */
  get applied(): { readonly index: Index; readonly term: Term } {
    return this.#applied;
  }

  get isRemoved(): boolean {
    return this.#wasNotifiedOfRemoval || this.peers.isRemoved(this.#options.storage.meta.raftId);
  }

  programOf(id: RaftId): ReleaseInfo | undefined {
    return this.#transport.programOf(id);
  }

  isDiskFull(id: RaftId): boolean {
    return id === this.#options.storage.meta.raftId ? this.#hooks.isDiskFull() : this.#transport.isDiskFull(id);
  }

  /** When the current write started. */
  get appendSinceMs(): number | undefined {
    return this.#append.busySinceMs;
  }

  /** Applies the entries that are known to be committed. Call it before running the loop. */
  replay(): void {
    while (this.node.hasReady()) {
      for (const message of this.node.ready().messages) {
        assert(message.to === APPLY_THREAD, "a log has nothing to store or send during replay");
        this.#apply.push(message);
        this.#apply.finish();
      }
    }
    this.#phase = "opened";
  }

  /** Resolves when the signal aborts or the loop is closed. Rejects if the loop fails. */
  async run(signal: AbortSignal): Promise<void> {
    assert(this.#phase === "opened", "the log runs once");
    this.#phase = "running";
    this.#ticker.start();
    const { voters } = this.#membership.conf;
    // The only voter gains nothing by waiting for an election timeout.
    if (voters.length === 1 && voters[0] === this.#options.storage.meta.raftId)
      this.guard(() => void this.node.campaign());
    await Promise.race([aborted(signal), aborted(this.#ended.signal)]);
    if (this.#failure !== undefined) throw this.#failure.error;
    this.#end(unavailable("the manager is stopping"));
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Runs an action against the core and schedules a turn. An exception stops the loop. */
  guard(action: () => void): void {
    if (!this.isRunning) return;
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
    this.wake();
  }

  /** Schedules a turn, which also handles other events from the same event loop iteration. */
  wake(): void {
    if (this.#isTurnDue || !this.isRunning) return;
    this.#isTurnDue = true;
    void Promise.resolve().then(() => this.#turn());
  }

  requestSnapshot(): void {
    this.guard(() => this.#snapshots.want());
  }

  /** Cancels outgoing snapshots after this node has lost leadership. */
  cancelSending(): void {
    this.#snapshots.cancelSending();
  }

  #turn(): void {
    this.#isTurnDue = false;
    if (!this.isRunning) return;
    try {
      this.#hooks.beforeTurn();
      while (this.node.hasReady()) this.#work(this.node.ready());
      this.#snapshots.maybeCut(this.#applied.index);
      this.#hooks.afterTurn(this.node.basicStatus());
    } catch (error) {
      this.#fail(error);
    }
  }

  #work(ready: Ready): void {
    for (const read of ready.readStates) this.#hooks.onRead(read);
    this.#send(ready.messages.filter((message) => message.to !== APPEND_THREAD && message.to !== APPLY_THREAD));
    for (const message of ready.messages) {
      if (message.to === APPEND_THREAD) this.#append.push(message);
      else if (message.to === APPLY_THREAD) this.#apply.push(message);
    }
  }

  #tick(lateMs: number): void {
    const { leader, role } = this.node.basicStatus();
    // Only a leader that may have stalled gets more time. One whose process has exited closes its connection.
    const mayBeStalled = role === "follower" && leader !== NONE && this.#transport.lastContactMs(leader) !== undefined;
    const factor = mayBeStalled ? (this.#options.timeoutFactor?.() ?? 1) : 1;
    this.#ticks += 1;
    if (!this.#wasNotifiedOfRemoval && this.#ticks % factor === 0) this.node.tick();
    this.#append.flush();
    this.#hooks.onTick(lateMs);
  }

  #receive(messages: readonly Message[]): void {
    for (const message of messages) {
      if (
        !TAKEN.has(message.type) ||
        this.peers.isRemoved(message.from) ||
        !this.#hears(message.from) ||
        !this.#levels.mayTake(message)
      )
        continue;
      this.peers.recordContact(message.from);
      this.#check(this.node.step(message), message);
    }
  }

  /**
   * Whether to accept messages from this id. A certificate only shows a node's role when it was issued, so while there
   * is a leader, only members and that leader (which this log may not list yet) are accepted. An unresponsive leader
   * does not count, because a learner never campaigns and so would never forget it.
   */
  #hears(id: RaftId): boolean {
    if (this.peers.isMember(id)) return true;
    const { leader, role } = this.node.basicStatus();
    return role !== "leader" && (leader === id || !this.peers.isReachable(leader, { byAnswers: true }));
  }

  #check(error: StepError | null, message: Message): void {
    if (error?.kind === "diverged") {
      throw preconditionError(
        `this manager's log conflicts with the other managers' logs: ${error.detail}; remove this manager from the cluster (\`tsswarm swarm leave --force\`) and join it again`,
      );
    }
    if (error?.kind === "malformed")
      this.#options.logger.warn("a message was dropped", { from: message.from, why: error.detail });
  }

  #stepSnapshot(message: Message): boolean {
    if (!this.isRunning) throw unavailable("the manager is stopping");
    this.#hasAcceptedSnapshot = false;
    this.guard(() => {
      this.peers.recordContact(message.from);
      this.#check(this.node.step(message), message);
    });
    return this.#hasAcceptedSnapshot;
  }

  /** Delivers the responses that waited for durable work, to the core and to peers. */
  #deliver(responses: readonly Message[]): void {
    const { raftId } = this.#options.storage.meta;
    for (const message of responses) if (message.to === raftId) this.#check(this.node.step(message), message);
    this.#send(responses.filter((message) => message.to !== raftId));
  }

  #send(messages: readonly Message[]): void {
    const plain: Message[] = [];
    for (const message of messages) {
      const isReadable = this.#levels.maySend(message);
      if (message.type !== "snap") {
        if (isReadable) plain.push(message);
      } else if (isReadable) this.#snapshots.send(message);
      else this.guard(() => this.node.reportSnapshot(message.to, false));
    }
    if (plain.length > 0) this.#transport.send(plain);
  }

  #applyEntry(entry: Entry): void {
    // A received snapshot has superseded this entry.
    if (entry.index <= this.#applied.index) return;
    assert(entry.index === this.#applied.index + 1, "the log is applied in order, without a gap");
    this.#applied = { index: entry.index, term: entry.term };
    this.#snapshots.countBytes(entry.data.length);
    this.#levels.applied(entry.data);
    if (entry.type !== ENTRY_NORMAL) this.#applyMembership(entry);
    else if (entry.data.length > 0) this.#hooks.onChanges(entry);
    this.#hooks.onApplied(entry);
  }

  #applyMembership(entry: Entry): void {
    const { change, member } = readConfEntry(entry);
    const conf = this.node.applyConfChange(change, entry.index);
    if (conf !== null) this.#setMembership(nextMembership(this.#membership, { conf, member }));
  }

  #setMembership(membership: Membership): void {
    this.#membership = membership;
    this.peers.setMembership(membership);
  }

  #restored(meta: LogSnapshotMeta, bytes: Uint8Array): void {
    if (!this.isRunning) return;
    this.#applied = { index: meta.index, term: meta.term };
    this.#setMembership(meta.membership);
    this.#levels.applied(bytes);
    this.#hooks.onSnapshot({ index: meta.index, bytes });
  }

  #observe(event: TraceEvent): void {
    if (event.kind === "snapshotNotSent" && event.reason !== "inactive") this.#snapshots.want();
    else if (event.kind === "snapshotAccepted") this.#hasAcceptedSnapshot = true;
  }

  #onRemoved(): void {
    if (this.isRemoved) return;
    this.#options.logger.warn("this manager was removed from the cluster's managers");
    this.#wasNotifiedOfRemoval = true;
  }

  #fail(error: unknown): void {
    if (this.#phase === "ended") return;
    this.#options.logger.error("the log has failed", { error: errorText(error) });
    this.#failure = { error };
    this.#append.abandon();
    this.#end(causedBy(error, "Unavailable", "the manager's log has failed"));
  }

  #end(error: SwarmError): void {
    if (this.#phase === "ended") return;
    this.#phase = "ended";
    this.#ticker.stop();
    this.#apply.stop();
    this.#snapshots.fail(error);
    this.#hooks.onEnd(error);
    this.#ended.abort(error);
  }

  async #close(): Promise<void> {
    this.#end(unavailable("the manager is stopping"));
    await this.#append.close();
    await this.#snapshots.idle();
    await this.#options.storage.close();
  }
}

/** Message types that are accepted from peers. The others are local or arrive by another path. */
const TAKEN: ReadonlySet<Message["type"]> = new Set<Message["type"]>([
  "app",
  "appResp",
  "vote",
  "voteResp",
  "preVote",
  "preVoteResp",
  "heartbeat",
  "heartbeatResp",
  "timeoutNow",
  "readIndex",
  "readIndexResp",
]);
