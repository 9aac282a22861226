// The replicate job: pulls the home's snapshots in rounds, alone or together with the other jobs of its group.

import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { ReplicateWork } from "../../../proto/gen/volume-jobs.ts";
import { reasonOf } from "../jobs/reason.ts";
import type { LeaseGrantor } from "../lease/grantor.ts";
import type { JobRun } from "../types.ts";
import { pullReplica } from "./pull.ts";
import { ReplicaGroups } from "./sets/groups.ts";
import { type Member, pullSet } from "./sets/round.ts";
import type { SizedVolumes } from "./sized-volumes.ts";

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 60_000;
/** Between two transfers when one takes longer than the interval: a share of the interval, up to a limit. */
const REST = { share: 0.1, msMax: 1_000 } as const;

export class Replicator {
  readonly #sized: SizedVolumes;
  readonly #grantor: LeaseGrantor;
  readonly #groups: ReplicaGroups;

  constructor(sized: SizedVolumes, grantor: LeaseGrantor) {
    this.#sized = sized;
    this.#grantor = grantor;
    this.#groups = new ReplicaGroups(sized.deps, (members, signal) =>
      this.#round({ members, pull: () => pullSet(sized, members, signal) }, signal),
    );
  }

  /** Runs until the job is removed. */
  async run(run: JobRun, work: ReplicateWork): Promise<never> {
    const { clock, logger, random } = this.#sized.deps;
    const { job, signal } = run;
    const delay = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: Math.min(RETRY_MAX_MS, work.intervalMs), random });
    const onRetry = (error: unknown, attempt: number): void => {
      if (attempt === 1)
        logger.warn("failed to update a replica; retrying", { volume: job.volume, error: errorText(error) });
      member.run.progress({ error: errorText(error), why: reasonOf(error) });
    };
    const member = { run: { ...run, progress: sparing(run.progress) }, work };
    using group = work.group.length > 1 ? this.#groups.join(member) : undefined;
    const alone = (): Promise<void> =>
      this.#round({ members: [member], pull: () => pullReplica(this.#sized, member.run, work) }, signal);
    for (;;) await retry({ clock, signal, delay, onRetry }, group?.round ?? alone);
  }

  async #round(
    { members, pull }: { readonly members: readonly Member[]; readonly pull: () => Promise<unknown> },
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#sized.deps;
    const startMs = clock.monotonicMs();
    const transfer = members.reduce(
      (inner, { run, work }) =>
        () =>
          this.#grantor.transfer(run.job.volume, work.epoch, inner),
      pull,
    );
    await transfer();
    for (const { run } of members) run.progress({ error: "", why: undefined, doneBytes: 0, totalBytes: 0 });
    const intervalMs = Math.min(...members.map(({ work }) => work.intervalMs));
    const restMs = Math.max(Math.min(REST.msMax, intervalMs * REST.share), startMs + intervalMs - clock.monotonicMs());
    const woken = new AbortController();
    const until = AbortSignal.any([signal, woken.signal]);
    const rests = members.map(({ run }) => this.#grantor.rest(run.job.volume, restMs, until));
    await Promise.race(rests).finally(() => {
      woken.abort();
      return Promise.allSettled(rests);
    });
  }
}

/** Each report is a write to the cluster's store. Only a new error, or a full transfer with its size, is worth one. */
function sparing(report: JobRun["progress"]): JobRun["progress"] {
  let reportedError: string | undefined;
  return (progress) => {
    const { error, totalBytes = 0 } = progress;
    if (error === undefined ? totalBytes === 0 : error === reportedError) return;
    reportedError = error;
    report(progress);
  };
}
