// What the state of a copy allows: mounting, pruning, sending, receiving, sealing, retiring and activating it.

import { type SwarmError, preconditionError } from "../../proto/base/errors.ts";
import type { ActivateWork, RetireWork } from "../../proto/gen/volume-jobs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../proto/gen/volumes.ts";
import { type CopyState, type VolumeRecord, copyOf } from "./record.ts";

const STATES: Readonly<Record<CopyState["state"], VolumeDisk_State>> = {
  active: VolumeDisk_State.ACTIVE,
  sealed: VolumeDisk_State.SEALED,
  retired: VolumeDisk_State.RETIRED,
  replica: VolumeDisk_State.REPLICA,
};

const WHERE = '"tsswarm volume ls --cluster" shows the current copy';
const NOT_MOUNTABLE: Readonly<Record<Exclude<CopyState["state"], "active">, string>> = {
  sealed: `is being moved to another node and cannot be mounted until the move ends. ${WHERE}`,
  retired: `is outdated on this node, because another node has a newer copy. ${WHERE}`,
  replica: `is only a replica on this node and cannot be mounted. ${WHERE}`,
};

export function diskOf(record: VolumeRecord): VolumeDisk {
  const { diverged = false, epoch, lineage, state } = copyOf(record);
  return VolumeDisk.create({ state: STATES[state], lineage, epoch, diverged });
}

export function checkMountable(record: VolumeRecord): void {
  const { state } = copyOf(record);
  if (state !== "active") throw preconditionError(`volume ${record.name} ${NOT_MOUNTABLE[state]}`);
}

/** Another node is known to have the current copy. */
export function isSpare(record: VolumeRecord): boolean {
  const { state } = copyOf(record);
  return state === "retired" || state === "replica";
}

/** The leader decides whether a replica is still needed. Other nodes may be using a plugin's volume. */
export function isPrunable(record: VolumeRecord): boolean {
  const { diverged = false, state } = copyOf(record);
  return record.driver === undefined && (state === "active" || (isSpare(record) && !diverged));
}

/** Whether it is needed even without a container. Pruning takes a replica only once the leader has replaced it. */
export function isRetained(record: VolumeRecord): boolean {
  return !isPrunable(record) || copyOf(record).state === "replica";
}

/** Whether a newer copy of that lineage has everything that this one has. */
export function isSupersededIn(record: VolumeRecord, lineage: string): boolean {
  const copy = copyOf(record);
  return isSpare(record) && copy.diverged !== true && lineage !== "" && copy.lineage === lineage;
}

/** Throws FailedPrecondition unless this is the current copy that the receiver has requested. */
export function checkSendable(
  record: VolumeRecord,
  wanted: { readonly epoch: number; readonly lineage: string | undefined },
): void {
  const { epoch, lineage } = copyOf(record);
  const refuse = (reason: string): SwarmError => preconditionError(`cannot send volume ${record.name}: ${reason}`);
  if (isSpare(record)) checkMountable(record);
  if (lineage !== (wanted.lineage ?? lineage)) throw refuse("the copy on this node is unrelated to the requested one");
  if (epoch !== wanted.epoch) throw refuse(`its copy has epoch ${epoch}, not ${wanted.epoch}`);
}

export function unrelatedText(name: string): string {
  return `this node has an unrelated volume of that name; remove it there with "tsswarm volume rm --local ${name}"`;
}

/** Returns undefined if the data of the home may overwrite this copy. */
export function whyNotReceivable(record: VolumeRecord, home: Pick<CopyState, "epoch" | "lineage">): string | undefined {
  const { epoch, lineage, newerEpoch = 0 } = copyOf(record);
  if (lineage !== home.lineage) return unrelatedText(record.name);
  if (!isSpare(record)) return "the copy on this node has not been retired";
  return Math.max(epoch, newerEpoch) > home.epoch ? `this node knows a newer epoch than ${home.epoch}` : undefined;
}

/** Throws FailedPrecondition unless the copy is the current one, with the epoch at which the move began. */
export function sealedCopy(record: VolumeRecord, epoch: number): CopyState {
  const copy = copyOf(record);
  if (copy.epoch !== epoch)
    throw preconditionError(
      `cannot move volume ${record.name}: its copy has epoch ${copy.epoch}, not ${epoch}; start the move again`,
    );
  if (copy.state !== "sealed") checkMountable(record);
  return { ...copy, state: "sealed" };
}

/** Throws FailedPrecondition if the copy belongs to another lineage. */
export function retiredCopy(record: VolumeRecord, work: RetireWork, isUntouched: boolean): CopyState {
  const { diverged = false, epoch, lineage, newerEpoch = 0, state } = copyOf(record);
  if (lineage !== "" && lineage !== work.lineage)
    throw preconditionError(`cannot retire volume ${record.name}: the copy on this node is unrelated to the newer one`);
  const mayHaveWrites = state === "active" && !isUntouched;
  return {
    state: "retired",
    lineage: work.lineage,
    epoch,
    diverged: diverged || mayHaveWrites || (work.diverged && !isSpare(record)),
    newerEpoch: Math.max(newerEpoch, work.epoch),
  };
}

/**
 * Whether the activation has already happened. The copy may since have been sealed or retired, which a repeated job
 * must not undo. Throws FailedPrecondition if a later decision has reached the copy.
 */
export function isActivated(record: VolumeRecord, { epoch, lineage }: ActivateWork): boolean {
  const copy = copyOf(record);
  if (copy.epoch === epoch && copy.lineage === lineage && copy.state !== "replica") return true;
  const known = Math.max(copy.epoch, copy.newerEpoch ?? 0);
  if (epoch > known) return false;
  throw preconditionError(
    `cannot activate volume ${record.name} with epoch ${epoch}: this node already knows epoch ${known}. ${WHERE}`,
  );
}
