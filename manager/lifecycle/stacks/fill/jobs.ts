// Starts and ends the work of a deployment's DataFill: snapshots, restores and scrubs.

import { defined } from "../../../../proto/base/assert.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import { VolumeRestore_Phase } from "../../../../proto/gen/backups.ts";
import { type DataFill, type FilledVolume, FillSource_Kind as Kind } from "../../../../proto/gen/data-fills.ts";
import { DATA_FROM } from "../../../../proto/model/features.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeJob, NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import { snapshotIdOf } from "../../../../proto/model/volume/snapshot-id.ts";
import { beginVolumeRestore } from "../../../mechanisms/volumes/backups/begin-restore.ts";
import { endVolumeRestore } from "../../../mechanisms/volumes/backups/restores.ts";
import { createJob, removeJobsOf } from "../../../mechanisms/volumes/jobs.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Turn } from "../rollout/turn.ts";
import { scrubWorkOn } from "./scrubs.ts";
import { restoreSourceOf } from "./sources.ts";

/**
 * Snapshots the volumes that share a node together, so that those of one container show one instant. A single volume
 * needs no job, because its restore takes the snapshot.
 */
export function beginSnapshots(turn: Turn, { volumes }: DataFill): readonly FilledVolume[] {
  const { newId, now, tx } = turn;
  const id = snapshotIdOf(newId());
  const live = volumes.filter(({ source }) => source?.kind === Kind.SNAPSHOT);
  const byNode = Map.groupBy(live, ({ source }) => source?.nodeId ?? "");
  for (const [nodeId, group] of byNode) {
    const names = group.map(({ from }) => from);
    const work = { $case: "snapshot", value: { id, volumes: names, isForCopy: true } } as const;
    if (names.length > 1) createJob(tx, { id: newId(), ownerId: ownerOf(turn), volume: names[0] ?? "", nodeId, work });
  }
  return volumes.map((volume) => {
    const { source } = volume;
    if (source?.kind !== Kind.SNAPSHOT) return volume;
    return { ...volume, source: { ...source, atMs: now, id: byNode.get(source.nodeId)?.length === 1 ? "" : id } };
  });
}

/** A scratch copy gets a restore too, which is ended before any is installed. Throws a SwarmError. */
export function beginCopies(turn: Turn, { byDeployer, retries, stack, volumes }: DataFill): readonly FilledVolume[] {
  const { deployment, newId, tx } = turn;
  return volumes.map((volume) => {
    const { from, isScratch, name, needs, nodeId, overwrites, services } = volume;
    const chosen = defined(volume.source, "the source of a filled volume");
    const source = restoreSourceOf(chosen, { stack, volume: from });
    const { destination, id } = chosen;
    const target = { kind: "node", node: nodeOf(tx, nodeId), services, needs, warnings: [] } as const;
    const { restore } = beginVolumeRestore(tx, {
      backup: ListedBackup.create({ volume: from, stack: deployment.stack, destination, id: source ? "" : id }),
      ...(source && { source: { ...source, nodeId: nodeOf(tx, source.nodeId).id } }),
      fill: {
        deploymentId: deployment.id,
        author: deployment.author,
        byDeployer,
        mount: defined(volume.mount, "the mount of a filled volume"),
        target,
      },
      volume: name,
      overwrite: overwrites,
      stop: true,
      groupId: isScratch ? "" : `${deployment.id}.${retries}`,
      newId,
    });
    return { ...volume, stagedId: restore.id };
  });
}

/** Throws a SwarmError. */
export function beginScrubs(turn: Turn, fill: DataFill): void {
  const { newId, tx } = turn;
  for (const [nodeId, [first]] of Map.groupBy(fill.volumes, (volume) => volume.nodeId)) {
    const id = newId();
    const value = scrubWorkOn(tx, fill, { id, node: nodeOf(tx, nodeId) });
    if (value !== undefined)
      createJob(tx, { id, ownerId: ownerOf(turn), volume: first?.name ?? "", nodeId, work: { $case: "scrub", value } });
  }
}

/** The snapshot and scrub jobs. */
export function ownJobs(turn: Turn): readonly NormalizedVolumeJob[] {
  return turn.tx.volumeJobs.byOwner(ownerOf(turn));
}

export function restoresOf(tx: ReadTx, volumes: readonly FilledVolume[]): readonly NormalizedVolumeRestore[] {
  return volumes.flatMap(({ stagedId }) => tx.volumeRestores.get(stagedId) ?? []);
}

/** Ends the fill's own jobs, and the restores of these volumes unless they are being installed. */
export function discard(turn: Turn, volumes: readonly FilledVolume[]): void {
  const { now, tx } = turn;
  removeJobsOf(tx, ownerOf(turn));
  for (const restore of restoresOf(tx, volumes))
    if (restore.phase === VolumeRestore_Phase.DOWNLOADING)
      endVolumeRestore(tx, { ...restore, isCancelled: true }, { error: "its deploy no longer needs the copy", now });
}

function nodeOf(tx: ReadTx, id: string): NormalizedNode {
  const node = tx.nodes.get(id);
  if (node !== undefined && levelOfVersion(node.description.engineVersion) >= DATA_FROM.level) return node;
  throw preconditionError(`node ${id} was removed or downgraded: deploy again`);
}

function ownerOf({ deployment }: Turn): string {
  return `fill ${deployment.id}`;
}
