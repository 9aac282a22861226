// Runs the volume jobs that the leader assigns to this node, and serves those for which it is the peer. Jobs continue
// without a session. After a restart, the leader sends the unfinished ones again, and the stored ones run meanwhile.

import type { Duplex } from "node:stream";
import { abortable, childSignal, withDeadline } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import {
  SwarmError,
  errorText,
  invalid,
  isSwarmError,
  notFound,
  rewrap,
  unavailable,
} from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { AssignmentsMessage } from "../../../proto/gen/dispatcher.ts";
import { type VolumeJob, VolumeJobStatus, VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { isFinished, stagedIdOf } from "../../../proto/model/volume/jobs.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { PipeFrame, VolumePipeService } from "../../../proto/rpc/volume-pipe.ts";
import type { JobHandler, JobRun, VolumeStaging } from "../types.ts";
import { repositoryTroubleOf } from "../../../proto/model/volume/repository.ts";
import { Activities } from "./activities.ts";
import { type AssignedJob, AssignedJobs, type JobOwner, type JobStore } from "./assigned.ts";
import { type PeerLink, openPipe, servePipe } from "./pipe.ts";
import { reasonOf } from "./reason.ts";
import { type JobLeader, JobReports } from "./reports.ts";
import type { ReusedLink } from "./reused-link.ts";
import { StagedSweeper } from "./staged-sweeper.ts";

const { FAILED, RUNNING, SUCCEEDED } = VolumeJobStatus_State;
const FIRST_FRAME_MS_MAX = 10_000;
const STOP_MS_MAX = 10_000;
/** A NAT or firewall may forget a connection that is idle for longer. */
const REUSE_MS_MAX = 10_000;

/** The link must accept only the node with this ID. */
export type DialPeer = (peer: { readonly addr: string; readonly nodeId: string }) => PeerLink;

export interface VolumeJobsOptions {
  readonly handlerOf: (job: VolumeJob) => Promise<JobHandler>;
  readonly staging: Pick<VolumeStaging, "keepOnly">;
  /** If absent, no job runs until a leader has sent it. */
  readonly store?: JobStore | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Member extends JobOwner {
  readonly dial: DialPeer;
  /** Whether a leader has sent all of the node's jobs. */
  isAssigned: boolean;
}

export class VolumeJobs {
  readonly handlers: Handlers<VolumePipeService> = { pipe: (requests, context) => this.#serve(requests, context) };
  readonly #options: VolumeJobsOptions;
  readonly #assigned: AssignedJobs;
  readonly #activities = new Activities();
  readonly #reports: JobReports;
  readonly #sweeper: StagedSweeper;
  /** Set while the node is in a cluster. */
  #member: Member | undefined;
  /** Settles when the store has the latest assignments. */
  #saved: Promise<unknown> | undefined;

  constructor(options: VolumeJobsOptions) {
    this.#options = options;
    this.#assigned = new AssignedJobs(options.clock);
    this.#reports = new JobReports(options);
    this.#sweeper = new StagedSweeper(options);
  }

  /** Accepts jobs until the returned function is called, which aborts them and waits for them to end. */
  join(nodeId: string, dial: DialPeer): () => Promise<void> {
    const { clock, logger } = this.#options;
    const left = new AbortController();
    this.#member = { nodeId, dial, signal: left.signal, isAssigned: false };
    void this.#resume(this.#member);
    return async () => {
      const stopping = unavailable("the daemon is stopping");
      left.abort(stopping);
      this.#member = undefined;
      this.#assigned.clear(stopping);
      await withDeadline({ clock, ms: STOP_MS_MAX, what: "stopping volume jobs" }, (signal) =>
        abortable(Promise.all([this.#activities.ended(), this.#saved]), signal),
      ).catch((error: unknown) => logger.warn(errorText(error)));
    };
  }

  /** Takes a session's assignments in order, of which the first is complete. */
  take(message: Pick<AssignmentsMessage, "changes" | "type">): void {
    const member = this.#member;
    const added = member && this.#assigned.take(message);
    if (member === undefined || added === undefined) return;
    member.isAssigned = true;
    this.#saved = this.#options.store?.save(this.#assigned.all(), member);
    this.#sweep(member);
    this.#start(added, member);
  }

  /** Reports for one session, until the signal aborts. A failed report does not end the session. */
  report(leader: JobLeader, sessionId: string, signal: AbortSignal): Promise<void> {
    return this.#reports.run(leader, sessionId, signal);
  }

  async #resume(member: Member): Promise<void> {
    const stored = (await this.#options.store?.load(member)) ?? [];
    if (!member.isAssigned && !member.signal.aborted) this.#start(this.#assigned.restore(stored), member);
  }

  #start(added: readonly AssignedJob[], member: Member): void {
    for (const assigned of added) if (assigned.job.nodeId === member.nodeId) void this.#run(assigned, member);
  }

  #sweep({ isAssigned, signal }: Member): void {
    // Only the leader knows which staged copies are still needed.
    if (signal.aborted || !isAssigned) return;
    const ids = [...this.#assigned.stagedIds(), ...this.#activities.jobs().map(stagedIdOf)];
    this.#sweeper.keepOnly(new Set(ids.filter((id) => id !== "")), signal);
  }

  /** Rejects only if an assertion fails. */
  async #run(assigned: AssignedJob, member: Member): Promise<void> {
    const { abort, job } = assigned;
    // Aborting it when the handler has settled closes the pipes that it left open.
    const scope = childSignal(abort.signal);
    const { signal } = scope;
    let status = VolumeJobStatus.create({ state: RUNNING });
    const update = (change: Partial<VolumeJobStatus>): void => {
      if (abort.signal.aborted || isFinished({ status })) return;
      status = VolumeJobStatus.create({ ...status, ...change });
      this.#reports.set(job.id, status);
    };
    abort.signal.addEventListener("abort", () => this.#reports.forget(job.id), { once: true });
    let reused: ReusedLink | undefined;
    const start = async (): ReturnType<JobHandler["run"]> => {
      if (this.#saved !== undefined) await abortable(this.#saved, signal);
      const handler = await this.#options.handlerOf(job);
      if (job.work?.$case === "replicate" && job.work.value.intervalMs <= REUSE_MS_MAX)
        reused = new (await import("./reused-link.ts")).ReusedLink(this.#options.clock);
      signal.throwIfAborted();
      update({});
      const connect: JobRun["connect"] = () => this.#connect(assigned, { ...member, reused }, signal);
      const confirm: JobRun["confirm"] = () => this.#reports.confirm({ jobId: job.id, status }, signal);
      return handler.run({ ...assigned.latest, job, signal, progress: update, connect, confirm });
    };
    try {
      const result = await this.#activities.run(job, () => this.#activities.inTurn(job, start, signal), signal);
      update({ ...result, state: SUCCEEDED, error: "" });
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      const about = { volume: job.volume, work: job.work?.$case ?? "", error: errorText(error) };
      if (!signal.aborted) this.#options.logger.warn("a volume job failed", about);
      update({
        state: FAILED,
        error: about.error,
        why: reasonOf(error),
        repositoryTrouble: repositoryTroubleOf(error),
      });
    } finally {
      scope.abort(new SwarmError("Cancelled", "the volume job has ended"));
      scope.release();
      reused?.close();
      this.#sweep(member);
    }
  }

  async #connect(
    assigned: AssignedJob,
    { dial, reused }: Member & { readonly reused: ReusedLink | undefined },
    signal: AbortSignal,
  ): Promise<Duplex> {
    const { id: jobId, peerNodeId: nodeId } = assigned.job;
    const addr = await this.#assigned.until(() => assigned.latest.peerAddr || undefined, signal);
    const { peerName, peerProblem } = assigned.latest;
    if (addr === undefined) {
      const reason = peerProblem || "it has not connected to the leader; check that its daemon is running";
      throw unavailable(`cannot copy from node ${peerName || nodeId}: ${reason}`);
    }
    const link = reused?.open(addr, () => dial({ addr, nodeId })) ?? dial({ addr, nodeId });
    return openPipe({ link, jobId, peerName, clock: this.#options.clock }, signal).catch((error: unknown) => {
      reused?.close();
      if (peerProblem === "" || !isSwarmError(error, "Unavailable", "DeadlineExceeded")) throw error;
      throw rewrap(error, `${error.message}; ${peerProblem}`);
    });
  }

  async *#serve(input: AsyncIterable<PipeFrame>, context: CallContext): AsyncGenerator<PipeFrame, void, undefined> {
    const requests = input[Symbol.asyncIterator]();
    const assigned = await this.#authorize(requests, context);
    const { abort, job } = assigned;
    using call = childSignal(abort.signal);
    // The caller may have restarted, long before its previous connection times out.
    assigned.served?.abort(new SwarmError("Cancelled", "a newer connection for the volume job replaced this one"));
    assigned.served = call;
    const hangUp = (): void => call.abort(context.signal.reason);
    context.signal.addEventListener("abort", hangUp, { once: true });
    const serve = async (pipe: Duplex, signal: AbortSignal): Promise<void> => {
      const handler = await this.#options.handlerOf(job);
      if (handler.serve === undefined) throw invalid("the volume job has no peer");
      signal.throwIfAborted();
      await handler.serve(job, pipe, signal);
    };
    try {
      context.signal.throwIfAborted();
      yield* servePipe(
        { requests, clock: this.#options.clock },
        (pipe, signal) => this.#activities.run(job, () => serve(pipe, signal), signal),
        call.signal,
      );
    } catch (error) {
      // Other errors would be logged as bugs, but these are mostly from disks and programs.
      if (isSwarmError(error) || error instanceof AssertionError) throw error;
      throw new SwarmError("Internal", errorText(error), { cause: error, reason: reasonOf(error) });
    } finally {
      context.signal.removeEventListener("abort", hangUp);
      call.abort(new SwarmError("Cancelled", "the pipe was closed"));
    }
  }

  async #authorize(requests: AsyncIterator<PipeFrame>, { caller, signal: parent }: CallContext): Promise<AssignedJob> {
    const deadline = { clock: this.#options.clock, ms: FIRST_FRAME_MS_MAX, what: "naming the volume job", parent };
    const first = await withDeadline(deadline, (signal) => abortable(requests.next(), signal));
    const jobId = first.done === true ? "" : (first.value.jobId ?? "");
    if (jobId === "") throw invalid("the first frame must name a volume job");
    const assigned = await this.#assigned.until(() => this.#assigned.get(jobId), parent);
    if (assigned === undefined)
      throw notFound("it has not received the volume job; check its connection to the managers");
    const { nodeId, peerNodeId } = assigned.job;
    if (caller.kind !== "node" || caller.nodeId !== nodeId || peerNodeId !== this.#member?.nodeId)
      throw new SwarmError("PermissionDenied", "the volume job is not between these two nodes");
    return assigned;
  }
}
