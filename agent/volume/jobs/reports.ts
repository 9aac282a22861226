// Sends the statuses of this node's volume jobs to the leader: outcomes at once, and progress at intervals.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import type { VolumeJobStatus } from "../../../proto/gen/volume-jobs.ts";
import { JOB_REPORTS_MAX, isFinished, limitedStatus } from "../../../proto/model/volume/jobs.ts";
import type { Client } from "../../../proto/rpc/methods.ts";

/** Each report is a write to the Raft log and to history, so the interval grows by 1 s per minute that a job has run. */
const INTERVAL_MS = { min: 1_000, max: 10_000, perRunMs: 1 / 60 } as const;
const REPLY_MS_MAX = 10_000;
const RETRY_MS = 1_000;
/** Enough for an election and a new session. */
const CONFIRM_MS_MAX = 60_000;

export type JobLeader = Pick<Client<typeof DispatcherService>, "reportVolumeJobs">;

interface Entry {
  readonly startedMs: number;
  status: VolumeJobStatus;
  stored: VolumeJobStatus | undefined;
  /** The earliest time for the next report of progress. */
  nextMs: number;
}

export class JobReports {
  readonly #options: { readonly clock: Clock; readonly logger: Logger };
  /** By job ID. */
  readonly #entries = new Map<string, Entry>();
  readonly #changed = new Notifier();
  /** The latest session, which may have ended. */
  #session: { readonly leader: JobLeader; readonly sessionId: string } | undefined;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
  }

  set(jobId: string, status: VolumeJobStatus): void {
    const entry = this.#entries.get(jobId);
    const wakes = entry === undefined || entry.status === entry.stored || isFinished({ status });
    const nowMs = this.#options.clock.monotonicMs();
    if (entry !== undefined) entry.status = status;
    else this.#entries.set(jobId, { status, stored: undefined, startedMs: nowMs, nextMs: nowMs + INTERVAL_MS.min });
    if (wakes) this.#changed.raise();
  }

  forget(jobId: string): void {
    this.#entries.delete(jobId);
  }

  /** See `JobRun.confirm`. */
  async confirm(
    { jobId, status }: { readonly jobId: string; readonly status: VolumeJobStatus },
    parent: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#options;
    const reports = [{ jobId, status: limitedStatus(status) }];
    const deadline = { clock, ms: CONFIRM_MS_MAX, what: "confirming the job with the leader", parent };
    const { hasRemovedJob } = await withDeadline(deadline, (signal) =>
      retry({ clock, signal, delay: RETRY_MS }, async () => {
        if (this.#session === undefined) throw unavailable("the node has no session");
        const { leader, sessionId } = this.#session;
        return leader.reportVolumeJobs({ sessionId, reports }, { signal, timeoutMs: REPLY_MS_MAX });
      }),
    );
    if (hasRemovedJob === true) throw preconditionError("the leader has removed the job");
  }

  /** Reports for one session, until the signal aborts. */
  async run(leader: JobLeader, sessionId: string, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    this.#session = { leader, sessionId };
    // This leader may have been restored from a backup.
    for (const entry of this.#entries.values()) entry.stored = undefined;
    const onRetry = (error: unknown): void =>
      logger.warn("failed to report volume jobs; retrying", { error: errorText(error) });
    const report = async (): Promise<void> => {
      const due = await this.#untilDue(signal);
      const sent = due.map(([jobId, entry]) => ({ jobId, entry, status: entry.status }));
      const reports = sent.map(({ jobId, status }) => ({ jobId, status: limitedStatus(status) }));
      await leader.reportVolumeJobs({ sessionId, reports }, { signal, timeoutMs: REPLY_MS_MAX });
      const nowMs = clock.monotonicMs();
      for (const { entry, status } of sent) {
        const intervalMs = (nowMs - entry.startedMs) * INTERVAL_MS.perRunMs;
        entry.stored = status;
        entry.nextMs = nowMs + Math.min(INTERVAL_MS.max, Math.max(INTERVAL_MS.min, intervalMs));
      }
    };
    for (;;) await retry({ clock, signal, delay: RETRY_MS, onRetry }, report);
  }

  async #untilDue(signal: AbortSignal): Promise<readonly (readonly [string, Entry])[]> {
    const { clock } = this.#options;
    for (;;) {
      const nowMs = clock.monotonicMs();
      const unsent = [...this.#entries].filter(([, { status, stored }]) => status !== stored);
      const due = unsent.filter(([, entry]) => isFinished(entry) || entry.nextMs <= nowMs);
      if (due.length > 0) return due.slice(0, JOB_REPORTS_MAX);
      const waitMs = Math.ceil(Math.min(...unsent.map(([, { nextMs }]) => nextMs)) - nowMs);
      await this.#changed.waitAtMost(clock, waitMs, signal);
    }
  }
}
