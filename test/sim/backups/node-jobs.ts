// Runs and reports a simulated worker's volume jobs. As on a real node, they continue without a session, and run again
// after a restart.

import { type AssignedJob, AssignedJobs } from "../../../agent/volume/jobs/assigned.ts";
import type { Dispatcher } from "../../../manager/mechanisms/dispatcher/dispatcher.ts";
import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { AssignmentsMessage } from "../../../proto/gen/dispatcher.ts";
import { VolumeJobStatus, VolumeJobStatus_State as State } from "../../../proto/gen/volume-jobs.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { LOST_VOLUME } from "./initial-state.ts";
import { NodeCopies } from "./node-copies.ts";
import type { BackupWorld } from "./world.ts";

const REPLICA_RETRY_MS = 5_000;

export class NodeJobs {
  /** No report is late, for scenarios that measure time. */
  isPrompt = false;
  readonly copies: NodeCopies;
  /** Sees each new job, also on its peer. The job waits for the promise. */
  intercept: ((assigned: AssignedJob) => Promise<void>) | undefined;
  readonly #assigned = new AssignedJobs(new ManualClock());
  readonly #statuses = new Map<AssignedJob, VolumeJobStatus>();
  /** The last request of each kind. A failed one ends the session, so the next one differs. */
  readonly #sent = new Map<string, string>();
  readonly #random: Random;
  /** When each waiting job runs next. */
  readonly #dueMs = new WeakMap<AssignedJob, number>();
  readonly #nodeId: string;
  readonly #world: BackupWorld;
  #isAway = false;

  constructor(nodeId: string, world: BackupWorld) {
    this.copies = new NodeCopies(nodeId, world);
    this.#random = world.fork();
    this.#nodeId = nodeId;
    this.#world = world;
  }

  take(message: AssignmentsMessage): void {
    for (const assigned of this.#assigned.take(message) ?? []) {
      const ready = this.intercept?.(assigned);
      if (ready !== undefined) this.#dueMs.set(assigned, Infinity);
      void ready?.then(() => this.#dueMs.delete(assigned));
      if (assigned.job.nodeId !== this.#nodeId) continue;
      this.#statuses.set(assigned, VolumeJobStatus.create({ state: State.RUNNING, doneBytes: 1 }));
      assigned.abort.signal.addEventListener("abort", () => this.#statuses.delete(assigned));
    }
    this.copies.disk.keepStaged(this.#assigned.stagedIds());
  }

  /** For an intercepted job. */
  update(assigned: AssignedJob, change: Partial<VolumeJobStatus>): void {
    const status = this.#statuses.get(assigned);
    if (status !== undefined) this.#statuses.set(assigned, { ...status, ...change });
  }

  kill(): void {
    this.#assigned.clear(new SwarmError("Unavailable", "the daemon was killed"));
  }

  tick({ isAway }: { readonly isAway: boolean }): void {
    const { isFaulty, scheduler, trace } = this.#world;
    const mayFail = isFaulty();
    this.#isAway = isAway;
    for (const [assigned, status] of this.#statuses) {
      const { volume, work } = assigned.job;
      if (status.state !== State.RUNNING || work?.$case === "reserve" || work?.$case === "lease") continue;
      if (scheduler.nowMs < (this.#dueMs.get(assigned) ?? 0)) continue;
      if (this.copies.isWaiting(assigned.job)) continue;
      if (mayFail && this.#random.float() > 0.1) continue;
      // A failed recovery would wait for the operator.
      const next = { ...status, ...this.#run(assigned, mayFail && volume !== LOST_VOLUME ? 0.1 : 0) };
      trace(
        `${this.#nodeId} ends its ${work?.$case} job on ${volume}: ${next.error || "ok"} ${next.snapshotId.slice(0, 8)}`,
      );
      if (work?.$case === "replicate") {
        this.#dueMs.set(assigned, scheduler.nowMs + (next.error === "" ? work.value.intervalMs : REPLICA_RETRY_MS));
        next.state = State.RUNNING;
      }
      this.#statuses.set(assigned, next);
    }
  }

  /** Reports the volumes, the jobs or nothing, because a real node's reports can be late and overtake each other. */
  async report({ handlers }: Dispatcher, sessionId: string, context: CallContext): Promise<void> {
    if (!this.isPrompt && this.#random.float() < 0.6) return;
    const sendsVolumes = this.isPrompt || this.#random.float() < 0.5;
    if (sendsVolumes) {
      const request = { sessionId, volumes: this.copies.reports(), complete: { after: "", through: "" } };
      if (this.#isNew("volumes", request)) await handlers.reportVolumes(request, context);
    }
    if (this.isPrompt || !sendsVolumes) {
      const request = {
        sessionId,
        reports: [...this.#statuses].map(([{ job }, status]) => ({ jobId: job.id, status })),
      };
      if (this.#isNew("jobs", request)) await handlers.reportVolumeJobs(request, context);
    }
  }

  /** A job can fail before or after it has taken effect. */
  #run({ job, latest }: AssignedJob, failureRate: number): Partial<VolumeJobStatus> {
    const { work } = job;
    // Finding out whether a copy was installed writes nothing.
    const writes = work?.$case !== "activate" || this.copies.disk.staged.has(work.value.stagedId);
    const failSometimes = (): void => {
      if (writes && this.#random.float() < failureRate) throw preconditionError("input/output error");
    };
    const peer = this.#world.nodes.get(job.peerNodeId);
    try {
      if (peer !== undefined && (this.#isAway || peer.#isAway || peer.#assigned.get(job.id) === undefined))
        throw preconditionError("the peer does not respond");
      failSometimes();
      const snapshotId = this.copies.run(job, latest.repository?.series ?? "") ?? "";
      failSometimes();
      return { state: State.SUCCEEDED, error: "", snapshotId };
    } catch (error) {
      if (!(error instanceof SwarmError)) throw error;
      return { state: State.FAILED, error: error.message };
    }
  }

  #isNew(kind: "jobs" | "volumes", request: object): boolean {
    const before = this.#sent.get(kind);
    this.#sent.set(kind, JSON.stringify(request));
    return this.#sent.get(kind) !== before;
  }
}
