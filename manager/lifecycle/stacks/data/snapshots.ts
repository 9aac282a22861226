// Takes the snapshots that let a release take its data back: one job for each node, whose outcome the release records.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { RELEASE_SNAPSHOTS } from "../../../../proto/model/features.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedStackVersion } from "../../../../proto/model/service/stack-versions.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { snapshotIdOf } from "../../../../proto/model/volume/snapshot-id.ts";
import { type NewId, type Pass, earlier, visit } from "../../../mechanisms/passes/pass.ts";
import { whyBlocked } from "../../../mechanisms/volumes/epochs/blocked.ts";
import { createJob, hasSucceeded, isFinished } from "../../../mechanisms/volumes/jobs.ts";
import { SNAPSHOTS_OWNER_PREFIX } from "../../../mechanisms/volumes/release-holds.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { type DataUser, stackDataOf } from "./mounts.ts";

/** A release may be the repair of an outage, so it waits no longer than this for a node. */
const SNAPSHOT_MS = 5_000;
/** The jobs are created in one transaction. */
const NODES_MAX = 50;

/** Does nothing for a stack without volumes that have a size. */
export function beginSnapshots(
  { newId, tx }: { readonly tx: WriteTx; readonly newId: NewId },
  release: NormalizedStackVersion,
  planned: readonly DataUser[],
): void {
  const { stack } = release;
  const { homes } = stackDataOf(tx, stack, planned);
  if (homes.length === 0 || !tx.allows(RELEASE_SNAPSHOTS)) return;
  const id = snapshotIdOf(release.id);
  const byNode = Map.groupBy(
    homes.filter((home) => canSnapshot(tx, home)),
    ({ nodeId }) => nodeId,
  );
  for (const [nodeId, copies] of byNode.entries().take(NODES_MAX)) {
    const volumes = copies.map(({ name }) => name);
    const work = { $case: "snapshot", value: { id, volumes } } as const;
    createJob(tx, { id: newId(), ownerId: SNAPSHOTS_OWNER_PREFIX + stack, volume: volumes[0] ?? "", nodeId, work });
  }
  const volumes = homes.map(({ name, nodeId }) => ({ name, nodeId, isTaken: false }));
  tx.stackVersions.update({ ...release, snapshots: { id, atMs: tx.atMs, volumes } });
}

/** The stack whose release the event's job takes snapshots for. */
export function snapshottedStack({ kind, object }: StoreEvent): string | undefined {
  if (kind !== "volumeJob" || !object.ownerId.startsWith(SNAPSHOTS_OWNER_PREFIX)) return undefined;
  return object.ownerId.slice(SNAPSHOTS_OWNER_PREFIX.length);
}

/** Records the outcomes of the jobs and removes them, which ends the wait for one that is late. */
export class SnapshotPass implements Pass {
  readonly name = "release snapshots";
  /** The IDs of the jobs that have yet to be recorded. */
  readonly #jobs = new Set<string>();

  observe(event: StoreEvent): void {
    if (snapshottedStack(event) !== undefined) this.#jobs.add(event.object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    const deadlines: UnixMs[] = [];
    const isDone = visit(tx, new Set(this.#jobs), (id) => {
      const job = tx.volumeJobs.get(id);
      const deadline = job && stalls.deadline({ fromMs: job.meta.createdAtMs, limitMs: SNAPSHOT_MS });
      if (job === undefined || deadline === undefined) this.#jobs.delete(id);
      else if (!isFinished(job) && now < deadline) deadlines.push(deadline);
      else if (!record(tx, job, limit)) return "full";
      return 1;
    });
    return isDone ? earlier(deadlines) : now;
  }
}

/** Returns false if the transaction is full. */
function record(tx: WriteTx, job: NormalizedVolumeJob, limit: number): boolean {
  const id = job.work?.$case === "snapshot" ? job.work.value.id : "";
  const stack = job.ownerId.slice(SNAPSHOTS_OWNER_PREFIX.length);
  const release = tx.stackVersions.byStack(stack).find(({ snapshots }) => snapshots?.id === id);
  if (!tx.fits(limit, release === undefined ? [job] : [job, release])) return false;
  tx.volumeJobs.remove(job.id);
  if (release?.snapshots === undefined || !hasSucceeded(job) || job.work?.$case !== "snapshot") return true;
  const taken = job.work.value.volumes;
  const volumes = release.snapshots.volumes.map((each) => ({
    ...each,
    isTaken: each.isTaken || taken.includes(each.name),
  }));
  tx.stackVersions.update({ ...release, snapshots: { ...release.snapshots, volumes } });
  return true;
}

/** One volume that its node cannot snapshot would fail the job for the others too. */
function canSnapshot(tx: ReadTx, home: NormalizedVolumeCopy): boolean {
  const node = tx.nodes.get(home.nodeId);
  if (node === undefined || isDown(node) || home.missing || whyBlocked(tx, home) !== undefined) return false;
  return levelOfVersion(node.description.engineVersion) >= RELEASE_SNAPSHOTS.level;
}
