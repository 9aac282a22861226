// Gives a job to each home that reports another growth limit than it should have.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { AUTOMATIC_SIZES } from "../../../proto/model/features.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import { growsAutomatically } from "../../../proto/model/volume/sized.ts";
import { type NewId, type Pass, earlier } from "../../mechanisms/passes/pass.ts";
import { createJob, isFinished } from "../../mechanisms/volumes/jobs.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { type GrowthLimit, growthLimitsOf } from "./limits.ts";

/** The delay before a job that had no lasting effect is replaced. */
const RETRY_MS = 30_000;
/** A change of one of these may affect any limit. */
const KINDS: ReadonlySet<string> = new Set(["cluster", "node", "service", "trashItem", "user", "volume"]);

export class GrowthLimitPass implements Pass {
  readonly name = "growth limits";
  readonly #newId: NewId;
  /** IDs of the services, volumes and jobs that have to do with automatic growth. Most clusters have none. */
  readonly #concerned = new Set<string>();
  #isDirty = false;
  #wakeAt: UnixMs | null = null;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    const { id } = event.object;
    this.#isDirty ||= this.#concerned.has(id) || (this.#concerned.size > 0 && KINDS.has(event.kind));
    if (event.action === "remove" || !isConcerned(event)) this.#concerned.delete(id);
    else {
      this.#concerned.add(id);
      this.#isDirty = true;
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (!this.#isDirty && now < (this.#wakeAt ?? Infinity)) return this.#wakeAt;
    const isOn = tx.allows(AUTOMATIC_SIZES) && restoreHoldOf(tx) === undefined;
    const due = (isOn ? growthLimitsOf(tx) : []).filter(
      ({ home, limitBytes }) => limitBytes !== (home.disk?.growthLimitBytes ?? 0),
    );
    const kept: NormalizedVolumeJob[] = [];
    for (const job of tx.volumeJobs.all().filter(({ work }) => work?.$case === "limitGrowth")) {
      if (retryTimeOf(job) > now && due.some((each) => isFor(job, each))) kept.push(job);
      else if (tx.fits(limit, [job])) tx.volumeJobs.remove(job.id);
      else return now;
    }
    for (const { home, limitBytes } of due.filter((each) => !kept.some((job) => isFor(job, each)))) {
      const id = this.#newId();
      const work = { $case: "limitGrowth", value: { limitBytes } } as const;
      const job = { id, ownerId: id, volume: home.name, nodeId: home.nodeId, work };
      if (!tx.fits(limit, [job])) return now;
      createJob(tx, job);
    }
    this.#isDirty = false;
    this.#wakeAt = earlier(kept.map(retryTimeOf).filter(Number.isFinite));
    return this.#wakeAt;
  }
}

function isConcerned({ kind, object }: StoreEvent): boolean {
  if (kind === "service") return object.spec.task.container.mounts.some(growsAutomatically);
  if (kind === "volume") return object.disk?.growthLimitBytes !== undefined;
  return kind === "volumeJob" && object.work?.$case === "limitGrowth";
}

function isFor({ nodeId, volume, work }: NormalizedVolumeJob, { home, limitBytes }: GrowthLimit): boolean {
  const isSame = work?.$case === "limitGrowth" && work.value.limitBytes === limitBytes;
  return isSame && nodeId === home.nodeId && volume === home.name;
}

function retryTimeOf(job: NormalizedVolumeJob): UnixMs {
  return isFinished(job) ? job.status.changedAtMs + RETRY_MS : Infinity;
}
