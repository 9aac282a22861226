// Finds the stack of an object that has no stack label, so that its deployers see its events and errors.

import type { StoreChange } from "../../../proto/gen/control.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Undefined if several owners share the object, or if its error may quote an admin's command. */
export function owningStack(view: ReadTx, object: NonNullable<StoreChange["object"]>): string | undefined {
  const ofVolumes = (...names: readonly string[]): string | undefined =>
    sole(names.flatMap((name) => view.volumes.byName(name)).map(({ stack }) => stack));
  const { $case: kind, value } = object;
  if (kind === "volumeMove") return ofVolumes(...value.volumes);
  if (kind === "volumeRestore") return ofVolumes(value.volume);
  if (kind === "volumeJob")
    return hasAdminCommand(value) || hasOtherStacksData(value) ? undefined : ofVolumes(value.volume);
  if (kind === "backupState") return value.isErrorPrivate === true ? undefined : ofVolumes(value.volume);
  if (kind === "restoreTest") return value.failed === undefined ? ofVolumes(value.volume) : value.failed.stack;
  if (kind === "alert") return view.services.get(value.objectId)?.spec.labels[STACK_LABEL];
  if (kind !== "certificate") return undefined;
  return sole(view.services.byRouteHost(value.host).map(({ spec }) => spec.labels[STACK_LABEL]));
}

/**
 * Whether the job's error may quote an admin's command. A backup job does not say whose pre-backup command it runs, so
 * any counts. A deployer still sees the error of their own in the backup's state, which does say so.
 */
function hasAdminCommand({ work }: VolumeJob): boolean {
  if (work?.$case === "restoreTest") return work.value.stack === "";
  return work?.$case === "backup" && work.value.preCommand !== undefined;
}

/** Whether the job's error may quote data of another stack that has not been scrubbed. */
function hasOtherStacksData({ work }: VolumeJob): boolean {
  return work?.$case === "scrub" || (work?.$case === "restore" && work.value.isFromOtherStack === true);
}

function sole(stacks: readonly (string | undefined)[]): string | undefined {
  return new Set(stacks).size === 1 ? stacks[0] : undefined;
}
