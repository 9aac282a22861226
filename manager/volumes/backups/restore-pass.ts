// Commits the volume restores whose download has succeeded, and ends them once the node has installed the copy.
// Invariant: nothing but the restore and its job changes before the commit.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import type { NormalizedVolumeRestore } from "../../../proto/model/volume/objects.ts";
import { type Pass, earlier } from "../../pass.ts";
import type { StoreEvent } from "../../store/events.ts";
import type { WriteTx } from "../../store/tx.ts";
import { copyId, copyOn } from "../copies.ts";
import { activateCopy, activationWrites } from "../epochs/activate.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { hasSucceeded } from "../jobs.ts";
import { failureOf, stallsAtMs } from "./jobs.ts";
import { endRestore, isRestoring, whyNotReplaceable } from "./restores.ts";

/** How long an ended restore is stored. */
const ENDED_MS = 3_600_000;
const INSTALL_MS = 5 * 60_000;

const WATCHED_KINDS: ReadonlySet<string> = new Set(["node", "volume", "volumeJob", "volumeRestore"]);

export class VolumeRestorePass implements Pass {
  readonly name = "volume restores";
  readonly seesKeptTasks = true;
  #isDirty = false;
  #nextAtMs: UnixMs | null = null;

  observe({ kind }: StoreEvent): void {
    this.#isDirty ||= WATCHED_KINDS.has(kind);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (!this.#isDirty && now < (this.#nextAtMs ?? Infinity)) return this.#nextAtMs;
    const times: (UnixMs | null)[] = [];
    for (const restore of tx.volumeRestores.all()) {
      if (!tx.fits(limit, writesOf(tx, restore, now))) return now;
      times.push(advance(tx, restore, now));
    }
    this.#isDirty = false;
    this.#nextAtMs = earlier(times);
    return this.#nextAtMs;
  }
}

/** The most that one step writes. */
function writesOf(tx: WriteTx, restore: NormalizedVolumeRestore, now: UnixMs): readonly { readonly id: string }[] {
  const { id, nodeId, services, volume } = restore;
  const jobs = tx.volumeJobs.byOwner(id);
  const node = tx.nodes.get(nodeId);
  if (node === undefined || restore.phase !== Phase.DOWNLOADING || !jobs.some(hasSucceeded)) return [restore, ...jobs];
  return [restore, ...jobs, ...activationWrites(tx, copyOn(tx, node, volume), { stagedId: id, services, now })];
}

function advance(tx: WriteTx, restore: NormalizedVolumeRestore, now: UnixMs): UnixMs | null {
  if (isRestoring(restore)) {
    const next = restore.phase === Phase.DOWNLOADING ? download(tx, restore, now) : install(tx, restore, now);
    if (typeof next === "number") return next;
    endRestore(tx, restore, { ...next, now });
    return now;
  }
  if (now < restore.phaseAtMs + ENDED_MS) return restore.phaseAtMs + ENDED_MS;
  tx.volumeRestores.remove(restore.id);
  return null;
}

/** When to check again, or how the restore ends. */
type Step = UnixMs | { readonly error: string };

function download(tx: WriteTx, restore: NormalizedVolumeRestore, now: UnixMs): Step {
  const { id, nodeId, overwrite, services, volume } = restore;
  const [job] = tx.volumeJobs.byOwner(id);
  const node = tx.nodes.get(nodeId);
  if (node === undefined) return { error: `node ${restore.hostname} was removed from the cluster` };
  if (job === undefined) return { error: "it was interrupted: run it again" };
  const error = hasSucceeded(job) ? whyNotReplaceable(tx, restore) : failureOf(tx, job, now);
  if (error !== undefined) return { error };
  if (!hasSucceeded(job)) return stallsAtMs(job);
  const { epoch } = activateCopy(tx, copyOn(tx, node, volume), { stagedId: id, overwrite, services, now });
  tx.volumeJobs.remove(job.id);
  tx.volumeRestores.update({
    ...restore,
    phase: Phase.INSTALLING,
    phaseAtMs: now,
    epoch,
    warnings: job.status.warnings,
  });
  return now;
}

function install(tx: WriteTx, restore: NormalizedVolumeRestore, now: UnixMs): Step {
  const { epoch, hostname, nodeId, phaseAtMs, volume } = restore;
  const copy = tx.volumes.get(copyId({ name: volume, nodeId }));
  if (copy?.disk?.epoch === epoch) return { error: "" };
  if (tx.nodes.get(nodeId) === undefined) return { error: `node ${hostname} was removed from the cluster` };
  if (copy?.activation?.epoch !== epoch) return { error: "another copy was chosen before it was installed" };
  if (now < phaseAtMs + INSTALL_MS) return phaseAtMs + INSTALL_MS;
  return { error: `the backup is downloaded, and the leader keeps trying to install it: ${whyBlocked(tx, copy)}` };
}
