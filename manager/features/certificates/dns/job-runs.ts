// Runs the user's DNS job, one run at a time, because many providers' APIs replace a name's records as a whole. The job
// pass creates each run's task, and stops that of an earlier run or leader first.

import { Notifier } from "../../../../proto/base/notifier.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import type { ChallengeRecord } from "../../../../proto/gen/certificates.ts";
import { JobStatus } from "../../../../proto/gen/objects.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { DNS_LIMITS_MS } from "../../../../proto/model/routes/acme-dns.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { errorOfTask } from "../../../../proto/model/task/status.ts";
import { withCause } from "../../../../proto/model/users/hidden.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { AttemptFailed, type JobDeps } from "../job.ts";
import { findDnsJob } from "../../../mechanisms/routing/dns-job.ts";

interface Request {
  readonly action: "set" | "remove";
  readonly record: ChallengeRecord;
  /** Throws if the run is no longer needed. */
  readonly check?: () => void;
}

interface Run {
  readonly serviceId: string;
  readonly iteration: number;
}

export class DnsJobRuns {
  readonly #deps: JobDeps;
  readonly #turn = new Semaphore(1);

  constructor(deps: JobDeps) {
    this.#deps = deps;
  }

  /** Throws AttemptFailed unless the job succeeds. */
  run(request: Request, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const { action, check, record } = request;
    const env = [`ACME_DNS_ACTION=${action}`, `ACME_DNS_NAME=${record.name}`, `ACME_DNS_VALUE=${record.value}`];
    return this.#turn.run(async () => {
      check?.();
      const run = await store.update((tx) => {
        const service = findDnsJob(tx, record.job);
        return typeof service === "string" ? service : nextRun(tx, service, env);
      });
      if (typeof run === "string") throw new AttemptFailed(run, { kind: "transient" });
      try {
        await this.#untilComplete(run, request, signal);
      } finally {
        if (!signal.aborted) await store.update((tx) => endRun(tx, run));
      }
    }, signal);
  }

  async #untilComplete(run: Run, { action, check, record }: Request, signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#deps;
    const failed = (reason: string, command: string): AttemptFailed =>
      new AttemptFailed(
        withCause(
          `the DNS job failed to ${action} ${record.name}`,
          `${reason}; see \`tsswarm ${command} ${record.job}\``,
        ),
        { kind: "transient" },
      );
    const wake = new Notifier();
    const untilMs = clock.monotonicMs() + DNS_LIMITS_MS.job;
    const unsubscribe = store.subscribe(() => wake.raise());
    try {
      wake.raise();
      for (;;) {
        await wake.waitAtMost(clock, Math.ceil(untilMs - clock.monotonicMs()), signal);
        check?.();
        const tasks = store.view().tasks.byService(run.serviceId);
        const statuses = tasks.filter((task) => task.jobIteration === run.iteration).map(({ status }) => status);
        if (statuses.some(({ state }) => state === TaskState.COMPLETE)) return;
        const failure = statuses.find(({ state }) => state === TaskState.FAILED || state === TaskState.REJECTED);
        if (failure !== undefined) {
          // The deployers who use the host see this error, and the task's own error may quote the job's command. So
          // that is passed on only if viewers may see it. The task keeps the full text.
          const { shown, text } = errorOfTask(failure);
          throw shown === text
            ? failed(text, "service logs")
            : failed("its task has an error", "service ps --no-trunc");
        }
        if (serviceOf(store.view(), run) === undefined) throw failed("its service was changed", "service ps");
        if (clock.monotonicMs() < untilMs) continue;
        const limit = `within ${DNS_LIMITS_MS.job / 60_000} minutes`;
        const reason = statuses[0]?.error || statuses[0]?.message || "it has no task";
        throw statuses.some(({ state }) => state === TaskState.RUNNING)
          ? failed(`it did not exit ${limit}`, "service logs")
          : failed(`it did not start ${limit} (${reason})`, "service inspect");
      }
    } finally {
      unsubscribe();
    }
  }
}

function nextRun(tx: WriteTx, service: NormalizedService, env: readonly string[]): Run {
  const { id, spec, specVersion } = service;
  const iteration = (service.jobStatus?.iteration ?? 0) + 1;
  const status = JobStatus.create({ iteration, specVersion, forceUpdate: spec.task.forceUpdate, startedAtMs: tx.atMs });
  tx.services.update({ ...service, jobStatus: { ...status, request: { env } } });
  return { serviceId: id, iteration };
}

/** Starts a run without a request, which stops the job's task whatever its restart policy. */
function endRun(tx: WriteTx, run: Run): void {
  const service = serviceOf(tx, run);
  if (service !== undefined) nextRun(tx, service, []);
}

/** Undefined unless this is still the service's latest run. */
function serviceOf(view: ReadTx, { iteration, serviceId }: Run): NormalizedService | undefined {
  const service = liveService(view, serviceId);
  return service?.jobStatus?.iteration === iteration && service.jobStatus.request !== undefined ? service : undefined;
}
