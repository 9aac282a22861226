// Finds the plain volumes to which a service gives a size, and decides when their conversion has failed. Read-only.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type Mount, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { firstReleaseOfLevel, levelOfVersion } from "../../../../proto/model/levels.ts";
import { isMigrated } from "../../../../proto/model/migrated.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { isPerSlot, mountSourceForSlot, mountedBy, rejectsMount } from "../../../../proto/model/volume/storage.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { hasFailed, whyUnsupported } from "../jobs.ts";
import { requirementsOf } from "../requirements.ts";
import { homedMounts, nextTaskOf } from "../uses.ts";
import { type ConvertJob, convertJobOf, isPlain, isSwapping } from "./jobs.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { explain } from "../../../operations/blockers.ts";

const LEVEL = 5;
/** How long a service's conversions may go without progress, which includes waiting for a backup or for a task. */
const STALL_MS = 600_000;
/** The limit on a pause, even with progress. */
const SWAP_MAX_MS = 900_000;

/** A copy that a slot is bound to, and the mount that requests a size for it. */
export interface SizedUse {
  readonly service: NormalizedService;
  readonly slot: number;
  readonly mount: Mount;
  readonly copy: NormalizedVolumeCopy;
  readonly job: ConvertJob | undefined;
}

/** Returns the uses whose copy is plain, or was until its job converted it. The lowest slot comes first. */
export function convertibleUsesOf(tx: ReadTx, service: NormalizedService): readonly SizedUse[] {
  const sized = service.spec.task.container.mounts.filter((mount) => sizedOptionsOf(mount) !== undefined);
  const mounts = isJob(service.spec) ? sized.filter((mount) => isLeftToJob(tx, service, mount)) : sized;
  if (mounts.length === 0 || service.pendingDelete) return [];
  const tasks = mounts.some(isPerSlot) ? tx.tasks.byService(service.id) : [];
  const slots = new Set(tasks.flatMap(({ desiredState, slot }) => (wantsToRun(desiredState) ? slot : [])));
  return (slots.size === 0 ? [1] : [...slots].sort((a, b) => a - b)).flatMap((slot) => {
    const task = nextTaskOf(service, slot);
    return mounts.flatMap((mount) => {
      const name = mountSourceForSlot(mount, task);
      const isConcerned = (copy: NormalizedVolumeCopy): boolean =>
        isPlain(copy) || convertJobOf(tx, copy) !== undefined;
      if (!tx.volumes.byName(name).some(isConcerned)) return [];
      const [copy, other] = requirementsOf(tx, service, task).find((each) => each.name === name)?.copies ?? [];
      if (copy === undefined || other !== undefined || !isConcerned(copy) || rejectsMount(copy, mount)) return [];
      return { service, slot, mount, copy, job: convertJobOf(tx, copy) };
    });
  });
}

/** A volume that only jobs use would otherwise stay plain, and keep its stack's other volumes from failing over. */
function isLeftToJob(tx: ReadTx, service: NormalizedService, mount: Mount): boolean {
  if (service.spec.failover === undefined || !homedMounts(service).includes(mount)) return false;
  const hasHome = (other: NormalizedService): boolean =>
    homedMounts(other).some(({ source }) => source === mount.source);
  return tx.services.byVolume(mount.source).every((other) => isJob(other.spec) || !hasHome(other));
}

/** A job has no update to roll back, so it runs on the plain volume until the conversion is tried again. */
export function hasFailedForJob({ job, service }: SizedUse): boolean {
  return isJob(service.spec) && job !== undefined && hasFailed(job);
}

/** The conversions that the service waits for. A copy that no task may start on is converted once one may. */
export function conversionsOf(tx: ReadTx, service: NormalizedService): readonly SizedUse[] {
  const uses = convertibleUsesOf(tx, service);
  if (uses.length === 0 || !isMigrated(tx, LEVEL) || restoreHoldOf(tx) !== undefined) return [];
  const isUsable = (copy: NormalizedVolumeCopy): boolean =>
    tx.nodes.get(copy.nodeId) !== undefined && whyBlocked(tx, copy) === undefined;
  return uses.filter(({ copy, mount }) => mount.volumeStaysPlain !== true && isPlain(copy) && isUsable(copy));
}

/** Returns why the conversion cannot start or go on, with the fix. */
export function whyNotConvertible(tx: ReadTx, { copy, service }: SizedUse): string | undefined {
  const node = tx.nodes.get(copy.nodeId);
  const release = firstReleaseOfLevel(LEVEL);
  if (!isMigrated(tx, LEVEL)) return `finish the upgrade to ${release} first`;
  if (node === undefined || isDown(node)) return "the node is down: bring it back";
  if (levelOfVersion(node.description.engineVersion) < LEVEL) return `upgrade the node to ${release} first`;
  if (node.spec.availability !== NodeSpec_Availability.ACTIVE || !meetsPlacement(node, service.spec.task.placement))
    return `no task of service ${service.spec.name} could start there afterwards: activate the node, relax the constraints, or move the volume first`;
  const blocker = volumeBlocker(tx, { kind: "conversion", volume: copy.name });
  if (blocker?.verdict === "rejected") return explain(blocker);
  return whyUnsupported(node, "btrfs") ?? whyUnsupported(node, "rsync");
}

export function conversionDeadlineOf(tx: ReadTx, { job, service }: SizedUse, stalls: Stalls): UnixMs {
  if (job?.work.value.final === true) return stalls.deadline({ fromMs: job.meta.createdAtMs, limitMs: SWAP_MAX_MS });
  const times = convertibleUsesOf(tx, service).map((use) => use.job?.status.changedAtMs ?? 0);
  return stalls.deadline({ fromMs: job === undefined ? stalls.now : Math.max(...times), limitMs: STALL_MS });
}

/** Returns undefined while the conversion may still succeed. */
export function conversionErrorOf(tx: ReadTx, use: SizedUse, stalls: Stalls): string | undefined {
  if (use.job !== undefined && hasFailed(use.job)) return use.job.status.error;
  if (stalls.now < conversionDeadlineOf(tx, use, stalls)) return whyNotConvertible(tx, use);
  return use.job?.work.value.final === true
    ? "the final copy took too long: try again when less is being written"
    : "it made no progress: check that the service's tasks are healthy and that no backup is running";
}

/**
 * Returns why the task must not start yet. A task that started on a volume during its conversion would have to stop
 * again for the final copy.
 */
export function awaitedConversion(tx: ReadTx, service: NormalizedService, task: NormalizedTask): string | undefined {
  const names = mountedBy(task);
  const own = task.specVersion === service.specVersion ? conversionsOf(tx, service) : [];
  const copy =
    own.find(
      (use) => names.includes(use.copy.name) && !hasFailedForJob(use) && whyNotConvertible(tx, use) === undefined,
    )?.copy ?? names.flatMap((name) => tx.volumes.byName(name)).find((each) => isSwapping(tx, each));
  return copy && `it is waiting for ${copy.hostname} to convert volume ${copy.name}`;
}
