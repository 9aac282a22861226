// Creates, advances and removes the jobs of conversions, as a part of the replica pass. Conversions are rare, so any
// change checks them all. The update pass ends the ones that fail, by withdrawing their service's request.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { ConvertWork } from "../../../../proto/gen/volume-jobs.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import { sizedOptions, sizedOptionsOf, storedOptions } from "../../../../proto/model/volume/sized.ts";
import { type NewId, type Run, earlier } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { createJob, hasSucceeded, isFinished } from "../jobs.ts";
import { type ConvertJob, convertJobOf, isConvertJob, isPlain, tasksOn } from "./jobs.ts";
import { type SizedUse, conversionsOf, convertibleUsesOf, hasFailedForJob, whyNotConvertible } from "./requests.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { servicesOn } from "../replicas/desired.ts";

/** How long a task must have been healthy on the converted volume before the old copy is deleted. */
const HEALTHY_MS = 5_000;
/** How long after its failure the conversion for a job is tried again. */
const RETRY_MS = 600_000;

export class ConversionSteps {
  readonly #newId: NewId;
  /** IDs of the services that request a size, and of the jobs. */
  readonly #services = new Set<string>();
  readonly #jobs = new Set<string>();
  #wakeAt: UnixMs | null = null;
  #hasChanged = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ action, kind, object }: StoreEvent): void {
    if (kind === "service") {
      const isSized = object.spec.task.container.mounts.some((mount) => sizedOptionsOf(mount) !== undefined);
      if (isSized && action !== "remove") this.#services.add(object.id);
      else this.#services.delete(object.id);
    } else if (kind === "volumeJob" && isConvertJob(object)) this.#jobs.add(object.id);
    this.#hasChanged ||=
      this.#jobs.size > 0 ||
      (kind === "volume" && isPlain(object)) ||
      (kind === "task" && action === "create" && this.#services.has(object.serviceId)) ||
      kind === "service" ||
      kind === "cluster";
  }

  /** Returns when to run again. */
  run(tx: WriteTx, run: Run): UnixMs | null {
    const { limit, now } = run;
    if (!this.#hasChanged && now < (this.#wakeAt ?? Infinity)) return this.#wakeAt;
    const requested = [...this.#services]
      .flatMap((id) => tx.services.get(id) ?? [])
      .flatMap((service) => conversionsOf(tx, service));
    const byCopy = Map.groupBy(requested, ({ copy }) => copy.id);
    const times: UnixMs[] = [];
    for (const id of this.#jobs) {
      const job = tx.volumeJobs.get(id);
      if (!isConvertJob(job)) this.#jobs.delete(id);
      else {
        const uses = byCopy.get(copyId({ name: job.volume, nodeId: job.nodeId }));
        const retryAt = uses?.every(hasFailedForJob) === true ? job.status.changedAtMs + RETRY_MS : Infinity;
        const endsAt = uses === undefined ? endOf(tx, job) : retryAt;
        if (endsAt > now) times.push(endsAt);
        else if (tx.fits(limit, [job])) tx.volumeJobs.remove(id);
        else return now;
      }
    }
    for (const uses of byCopy.values()) if (!this.#advance(tx, uses, run)) return now;
    this.#hasChanged = false;
    this.#wakeAt = earlier(times.filter(Number.isFinite));
    return this.#wakeAt;
  }

  /** `uses` are all of one copy. Returns false if the transaction is full. */
  #advance(tx: WriteTx, uses: readonly SizedUse[], { limit }: Run): boolean {
    const bytesOf = ({ mount }: SizedUse): number => sizedOptionsOf(mount)?.capacityBytes ?? 0;
    const largest = uses.reduce((a, b) => (bytesOf(b) > bytesOf(a) ? b : a));
    const { copy, job, mount } = largest;
    if (job?.work.value.final === true || uses.some((use) => whyNotConvertible(tx, use) !== undefined)) return true;
    const isCurrent = job !== undefined && sizedOptions(job.work.value.options)?.capacityBytes === bytesOf(largest);
    if (isCurrent && !uses.every((use) => maySwap(tx, use))) return true;
    const id = this.#newId();
    const value: ConvertWork = {
      stagedId: isCurrent ? job.work.value.stagedId : id,
      options: storedOptions(mount.volumeOptions),
      final: isCurrent,
      stack: mount.volumeStack ?? "",
    };
    const work = { $case: "convert", value } as const;
    const next = { id, ownerId: value.stagedId, volume: copy.name, nodeId: copy.nodeId, work };
    if (!tx.fits(limit, [next, ...(job === undefined ? [] : [job])])) return false;
    // A node deletes a staged copy that no job names, so the job is replaced in one transaction.
    if (job !== undefined) tx.volumeJobs.remove(job.id);
    createJob(tx, next);
    return true;
  }
}

/**
 * No task stops until all of the service's volumes are known to fit. Its slots then take turns, each once the task of
 * the one before is healthy. A backup would keep the node from swapping, and so prolong the pause.
 */
function maySwap(tx: ReadTx, { copy, service, slot }: SizedUse): boolean {
  const isCopied = (use: SizedUse): boolean => {
    const job = convertJobOf(tx, use.copy);
    return job !== undefined && (hasSucceeded(job) || (job.work.value.final && !isFinished(job)));
  };
  const isAhead = (use: SizedUse): boolean => use.slot < slot && use.copy.id !== copy.id && use.job !== undefined;
  const isBackingUp = tx.volumeJobs.byVolume(copy.name).some((job) => job.work?.$case === "backup" && !isFinished(job));
  // A job's run is not interrupted.
  if (isJob(service.spec) && tasksOn(tx, copy).length > 0) return false;
  return !isBackingUp && conversionsOf(tx, service).every(isCopied) && !convertibleUsesOf(tx, service).some(isAhead);
}

/**
 * When a job that no service waits for may be removed. After the swap, the node keeps the old copy for as long as the
 * job exists, so the job stays until a task has been healthy on the new one.
 */
function endOf(tx: ReadTx, { nodeId, volume, work }: ConvertJob): UnixMs {
  const copy = tx.volumes.get(copyId({ name: volume, nodeId }));
  if (!work.value.final || copy === undefined || copy.stale || isPlain(copy) || tx.nodes.get(nodeId) === undefined)
    return 0;
  // A job may not run for a long time, and is never healthy.
  const owners = servicesOn(tx, copy);
  if (owners.length > 0 && owners.every(({ spec }) => isJob(spec))) return 0;
  return Math.min(...tasksOn(tx, copy).map((task) => (isServing(task) ? task.runningAtMs + HEALTHY_MS : Infinity)));
}
