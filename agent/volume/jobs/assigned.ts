// The volume jobs that the leader has assigned to this node, as the one that runs them or as their peer.

import { type ChildAbort, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import {
  AssignmentChange_Action,
  type AssignmentsMessage,
  AssignmentsMessage_Type,
} from "../../../proto/gen/dispatcher.ts";
import type { VolumeJob, VolumeJobAssignment } from "../../../proto/gen/volume-jobs.ts";
import { isFinished, stagedIdOf } from "../../../proto/model/volume/jobs.ts";

/** The two nodes of a job hear of it at different times, at worst an election apart. */
const WAIT_MS_MAX = 20_000;

export interface AssignedJob {
  readonly job: VolumeJob;
  /** The address and the repository can change. */
  latest: VolumeJobAssignment;
  /** Aborts when the job is removed, or when the leader has it as finished. */
  readonly abort: AbortController;
  /** On the peer: the latest connection. */
  served?: ChildAbort;
}

export interface JobOwner {
  readonly nodeId: string;
  /** Aborts when the node stops or leaves its cluster. */
  readonly signal: AbortSignal;
}

/** Keeps the jobs that must outlast the daemon. Failures are only logged. */
export interface JobStore {
  /** Returns the stored jobs that may run again. */
  load(owner: JobOwner): Promise<readonly VolumeJobAssignment[]>;
  /** Takes all of the node's jobs. Resolves once no other job can be loaded. */
  save(assignments: readonly VolumeJobAssignment[], owner: JobOwner): Promise<unknown>;
}

export class AssignedJobs {
  readonly #clock: Clock;
  readonly #jobs = new Map<string, AssignedJob>();
  readonly #waiting = new Set<Notifier>();
  #stagedIds: readonly string[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(id: string): AssignedJob | undefined {
    return this.#jobs.get(id);
  }

  all(): readonly VolumeJobAssignment[] {
    return [...this.#jobs.values()].map(({ latest }) => latest);
  }

  /** Adds jobs from before a restart, which the first complete assignment replaces. */
  restore(stored: readonly VolumeJobAssignment[]): readonly AssignedJob[] {
    const changes = stored.map(
      (value) => ({ action: AssignmentChange_Action.UPDATE, item: { $case: "volumeJob", value } }) as const,
    );
    return this.take({ changes, type: AssignmentsMessage_Type.INCREMENTAL }) ?? [];
  }

  stagedIds(): readonly string[] {
    return [...this.#stagedIds, ...[...this.#jobs.values()].map(({ job }) => stagedIdOf(job))];
  }

  /** Aborts the jobs that have ended, and returns the new ones. Returns undefined if the message is not about jobs. */
  take({ changes, type }: Pick<AssignmentsMessage, "changes" | "type">): readonly AssignedJob[] | undefined {
    const isComplete = type === AssignmentsMessage_Type.COMPLETE;
    const own = changes.filter(({ item }) => item?.$case === "volumeJob" || item?.$case === "stagedIds");
    if (!isComplete && own.length === 0) return undefined;
    const removed = new Set(isComplete ? this.#jobs.keys() : []);
    const added: AssignedJob[] = [];
    if (isComplete) this.#stagedIds = [];
    for (const { action, item } of own) {
      if (item?.$case === "stagedIds") this.#stagedIds = item.value.ids;
      if (item?.$case !== "volumeJob" || item.value.job === undefined) continue;
      const { job } = item.value;
      if (action === AssignmentChange_Action.REMOVE) {
        removed.add(job.id);
        continue;
      }
      removed.delete(job.id);
      const before = this.#jobs.get(job.id);
      // A leader that lost the outcome, by a forced new cluster, gets it from another run.
      const known = before?.abort.signal.aborted === true ? undefined : before;
      const assigned: AssignedJob = known ?? { job, latest: item.value, abort: new AbortController() };
      // A new leader does not know the peer's address until the peer has connected to it.
      const isUnknown = item.value.peerAddr === "" && item.value.peerProblem === "";
      assigned.latest = isUnknown ? { ...item.value, peerAddr: assigned.latest.peerAddr } : item.value;
      this.#jobs.set(job.id, assigned);
      if (isFinished(job)) assigned.abort.abort(new SwarmError("Cancelled", "the volume job has ended"));
      else if (known === undefined) added.push(assigned);
    }
    this.#remove(removed, new SwarmError("Cancelled", "the volume job was cancelled"));
    for (const waiter of this.#waiting) waiter.raise();
    return added;
  }

  clear(reason: SwarmError): void {
    this.#remove([...this.#jobs.keys()], reason);
  }

  /** Waits briefly for `find` to return something after an assignment. Returns undefined if it does not. */
  async until<T>(find: () => T | undefined, parent: AbortSignal): Promise<T | undefined> {
    const changed = new Notifier();
    this.#waiting.add(changed);
    try {
      const deadline = { clock: this.#clock, ms: WAIT_MS_MAX, what: "waiting for the leader", parent };
      return await withDeadline(deadline, async (signal) => {
        while (find() === undefined) await changed.wait(signal);
        return find();
      });
    } catch (error) {
      parent.throwIfAborted();
      if (isSwarmError(error, "DeadlineExceeded")) return undefined;
      throw error;
    } finally {
      this.#waiting.delete(changed);
    }
  }

  #remove(ids: Iterable<string>, reason: SwarmError): void {
    for (const id of ids) {
      this.#jobs.get(id)?.abort.abort(reason);
      this.#jobs.delete(id);
    }
  }
}
