// Chooses the snapshots and backups of a `service run --at`, and the node that copies them.

import { errorText, isSwarmError, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import { shellWord } from "../../../../proto/base/shell.ts";
import type { EarlierData } from "../../../../proto/gen/one-off.ts";
import type { ScratchCopy, ScratchSource } from "../../../../proto/gen/scratch-runs.ts";
import type { HistorySnapshot, VolumeTime } from "../../../../proto/gen/volume-history.ts";
import { newId } from "../../../../proto/model/ids.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { resolveVolumeTime } from "../../../../proto/model/volume/time.ts";
import { noDestinationText } from "../../../mechanisms/volumes/backups/jobs.ts";
import { placeRestore, restoreTargetOf } from "../../../mechanisms/volumes/backups/restore-target.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { type PointDeps, type RestorePoint, chooseRestorePoint } from "../../volume-backups/points/choose.ts";
import { noSharedSnapshotText, sharedSnapshotId } from "../../volume-backups/points/instant.ts";
import { RESTORABLE_KINDS, historiesOf, selectedCopy } from "../../volume-backups/points/snapshots.ts";
import { type CopiedVolume, copiedVolumes, emptyAdvice } from "./mounts.ts";

export interface ScratchPlan {
  readonly nodeId: string;
  readonly copies: readonly ScratchCopy[];
  readonly sources: readonly ScratchSource[];
}

interface Choice extends CopiedVolume {
  readonly point: RestorePoint;
}

type Choose = (volume: CopiedVolume, at: VolumeTime) => Promise<Choice>;

/** Throws NotFound if a volume has nothing that is old enough. */
export async function planScratch(
  deps: PointDeps,
  { earlier, service }: { readonly earlier: EarlierData; readonly service: NormalizedService },
  signal: AbortSignal,
): Promise<ScratchPlan> {
  const volumes = copiedVolumes(service, earlier.emptyPaths);
  const tasks = deps.store.view().tasks.byService(service.id);
  const nodeId = tasks
    .filter(({ desiredState }) => wantsToRun(desiredState))
    .sort((a, b) => a.slot - b.slot)[0]?.nodeId;
  const choose: Choose = async (each, at) => {
    const query = { volume: each.volume, stack: each.mount.volumeStack || undefined, nodeId, at };
    return { ...each, point: await chooseRestorePoint(deps, query, signal) };
  };
  const list = async ({ mount, volume }: Choice): Promise<readonly HistorySnapshot[]> => {
    const view = deps.store.view();
    const home = selectedCopy(view, { volume, stack: mount.volumeStack || undefined, nodeId });
    const histories = home === undefined ? [] : await historiesOf(deps, { view, home }, signal);
    return histories.flatMap(({ snapshots }) => snapshots);
  };
  const resolved = resolveVolumeTime(earlier.at, deps.clock.now());
  const at = typeof resolved === "string" ? snapshotTime(resolved) : exactTime(resolved);
  const choices = await ofOneInstant(await chooseEach(volumes, at, choose), { choose, list });
  if (choices.length === 0)
    throw preconditionError(
      `service ${service.spec.name} has no volume to copy, so it has no earlier data: leave out --at`,
    );
  return {
    nodeId: nodeOf(deps, choices),
    copies: choices.map((choice) => copyOf(deps, choice)),
    sources: choices.map(({ point: { backup, kind }, volume }) => {
      const { createdAtMs, id } = backup;
      return { volume, kind, createdAtMs, id: kind === "backup" ? shortBackupId(id) : id };
    }),
  };
}

async function chooseEach(volumes: readonly CopiedVolume[], at: VolumeTime, choose: Choose): Promise<Choice[]> {
  const results = await Promise.allSettled(volumes.map((each) => choose(each, at)));
  const choices = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  for (const [index, each] of volumes.entries()) {
    const result = results[index];
    if (result?.status !== "rejected") continue;
    const error: unknown = result.reason;
    if (!isSwarmError(error, "NotFound")) throw error;
    const hasOthers = choices.length > 0;
    // The error of a volume that holds data says more.
    if (each.isOptional && (hasOthers || volumes.some(({ isOptional }) => !isOptional))) continue;
    const [first] = choices;
    // A snapshot's ID stands for its time in a volume that does not have it.
    if (at.time?.$case === "snapshotId" && first !== undefined)
      return chooseEach(volumes, exactTime(first.point.backup.createdAtMs), choose);
    throw hasOthers ? rewrap(error, `${errorText(error)}; ${emptyAdvice(each.mount)}`) : error;
  }
  return choices;
}

/** Goes back to a snapshot that all writable volumes with a size have. Throws FailedPrecondition if there is none. */
async function ofOneInstant(
  choices: readonly Choice[],
  { choose, list }: { readonly choose: Choose; readonly list: (choice: Choice) => Promise<readonly HistorySnapshot[]> },
): Promise<readonly Choice[]> {
  const written = choices.filter(({ mount, point }) => !mount.readOnly && point.backup.capacityBytes > 0);
  const places = new Set(written.map(({ point }) => `${point.backup.id} ${point.source?.nodeId}`));
  const last = written.at(-1);
  if (last === undefined || places.size === 1 || written.every(({ point }) => point.kind === "backup")) return choices;
  const untilMs = Math.max(...written.map(({ point }) => point.backup.createdAtMs));
  const lists = (await Promise.all(written.map(list))).map((all) =>
    all
      .filter(({ createdAtMs, kind }) => createdAtMs <= untilMs && RESTORABLE_KINDS.includes(kind))
      .sort((a, b) => b.createdAtMs - a.createdAtMs),
  );
  const id = sharedSnapshotId(lists);
  if (id === undefined) {
    const names = written.map(({ volume }) => volume);
    throw preconditionError(
      `${noSharedSnapshotText(names, "that time or earlier")}: choose a later time, or leave one out with --empty ${shellWord(last.mount.target)}`,
    );
  }
  return Promise.all(choices.map(async (each) => (written.includes(each) ? choose(each, snapshotTime(id)) : each)));
}

/** A snapshot is cloned where it is. Backups go to the same node, or else preferably to the one with the image. */
function nodeOf({ backupAccess, store }: PointDeps, choices: readonly Choice[]): string {
  const view = store.view();
  const snapshots = choices.flatMap(({ point }) => (point.kind === "snapshot" ? point : []));
  if (new Set(snapshots.map(({ source }) => source.nodeId)).size > 1) {
    const places = snapshots.map(({ backup }) => `${backup.volume} on ${backup.node}`).join(", ");
    throw preconditionError(`the snapshots of that time are on different nodes (${places}): choose another time`);
  }
  const backups = choices.filter(({ point }) => point.kind === "backup");
  const source = backups[0]?.volume;
  const required = snapshots[0]?.source.nodeId;
  if (source === undefined) return required ?? "";
  const isSized = backups.some(({ point }) => point.backup.capacityBytes > 0);
  const request = { name: `${source} (copy)`, source, isSized, limits: backupAccess?.limits };
  const node = view.nodes.get(required ?? currentCopies(view, source)[0]?.nodeId ?? "");
  const isUsable = required !== undefined || placeRestore(view, { ...request, node }).kind === "node";
  return restoreTargetOf(view, { ...request, node: isUsable ? node : undefined }).node.id;
}

function copyOf({ backupAccess, random, store }: PointDeps, { mount, point, volume }: Choice): ScratchCopy {
  const view = store.view();
  const { capacityBytes, destination, id: snapshotId, sizeBytes } = point.backup;
  const stack = backupAccess?.requireVolume(view, volume) ?? mount.volumeStack ?? "";
  const copy = { stagedId: newId(random), volume, snapshotId, stack };
  if (point.kind === "snapshot") return { ...copy, destinationId: "", sizeBytes: 0 };
  const [stored] = view.backupDestinations.byName(destination);
  if (stored === undefined) throw preconditionError(noDestinationText(destination));
  return { ...copy, destinationId: stored.id, sizeBytes: capacityBytes || sizeBytes };
}

function snapshotTime(id: string): VolumeTime {
  return { time: { $case: "snapshotId", value: id } };
}

function exactTime(atMs: number): VolumeTime {
  return { time: { $case: "atMs", value: atMs } };
}
