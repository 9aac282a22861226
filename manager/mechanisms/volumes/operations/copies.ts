// The long operations whose record is a volume's copy or one of its jobs: failovers, activations, growths and
// conversions. A job is removed soon after it has ended, so success is read from the copy.

import { isReason } from "../../../../proto/base/reason.ts";
import { printBytes } from "../../../../proto/base/units.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import {
  awaitsActivation,
  awaitsCancellation,
  awaitsPromotion,
  epochOf,
} from "../../../../proto/model/volume/epoch.ts";
import { hasFailed } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import {
  type CancelCall,
  type Described,
  type Ended,
  type OperationSource,
  type Outcome,
  type Running,
  type Subject,
  subject,
} from "../../../operations/source.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { convertJobOf, pendingConversionOf } from "../conversion/jobs.ts";
import { hostOf } from "../copies.ts";
import { activationErrorOf } from "../epochs/jobs.ts";
import { pendingGrowthOf, sizeCheckOf, sizeOf } from "../replicas/size-check.ts";
import { sizeAuthorOf } from "./size-author.ts";

type Copy = NormalizedVolumeCopy;

export const failovers: OperationSource = {
  kind: "failover",
  running: (view, about) =>
    copiesOf(view, about)
      .filter(awaitsPromotion)
      .map((copy) => ({
        ...runningActivation(view, copy),
        // On a removed node it can never finish.
        isPassive: view.nodes.get(copy.nodeId) === undefined,
        cancel: awaitsCancellation(copy) ? undefined : cancelCall("failover", copy),
      })),
  ended: endedActivations,
};

/** The last step of a move, a restore or `volume use`. On a removed node it can never finish, so it does not count. */
export const activations: OperationSource = {
  kind: "activation",
  running: (view, about) =>
    copiesOf(view, about)
      .filter((copy) => awaitsActivation(copy) && !awaitsPromotion(copy) && view.nodes.get(copy.nodeId) !== undefined)
      .map((copy) => runningActivation(view, copy)),
  ended: endedActivations,
};

/** An epoch is the time of the activation in seconds. */
function describedActivation(view: ReadTx, copy: Copy, epoch: number): Described {
  return {
    key: `${copy.name}/${copy.activation?.lineage}/${epoch}`,
    subjects: subjectsOf(view, copy),
    summary: `volume ${copy.name} is being activated on ${copy.hostname}`,
    author: epoch === copy.activation?.epoch ? copy.activationAuthor : undefined,
    startedAtMs: epoch * 1_000,
  };
}

function runningActivation(view: ReadTx, copy: Copy): Running {
  const waiting = `node ${hostOf(view, copy)}`;
  return { ...describedActivation(view, copy, epochOf(copy)), waiting, lastError: activationErrorOf(view, copy) };
}

/** A node may have confirmed an activation that was then taken back, so cancellations come first. */
function endedActivations(view: ReadTx): readonly Ended[] {
  const copies = view.volumes.all();
  const cancelled = copies.flatMap((copy): Ended | [] => {
    if (copy.undoneEpoch === undefined) return [];
    const summary = `volume ${copy.name} stays on ${copy.hostname}`;
    return { ...describedActivation(view, copy, copy.undoneEpoch), summary, outcome: "cancelled" };
  });
  const succeeded = copies.flatMap((copy): Ended | [] =>
    copy.activation === undefined || awaitsActivation(copy)
      ? []
      : { ...describedActivation(view, copy, copy.activation.epoch), outcome: "succeeded" },
  );
  return [...cancelled, ...succeeded];
}

export const growths: OperationSource = {
  kind: "growth",
  running: (view, about) =>
    copiesOf(view, about).flatMap((copy) => {
      const pending = pendingGrowthOf(view, copy);
      if (pending === undefined) return [];
      // The size check of an aborted growth is still that growth.
      const isAborted = pending === sizeCheckOf(view, copy);
      const job = (isAborted ? failedGrowthsOf(view, copy)[0] : undefined) ?? pending;
      return {
        ...describedGrowth(view, copy, sizeOf(job)),
        author: sizeAuthorOf(view, copy.name),
        startedAtMs: pending.meta.createdAtMs,
        waiting: `node ${hostOf(view, copy)}`,
        cancel: cancelCall("growth", copy),
      };
    }),
  ended: (view) =>
    view.volumes.all().flatMap((copy) => [
      { ...describedGrowth(view, copy, copy.disk?.capacityBytes ?? 0), outcome: "succeeded" as const },
      ...failedGrowthsOf(view, copy).map((job) => ({
        ...describedGrowth(view, copy, sizeOf(job)),
        outcome: failureOf(job),
      })),
    ]),
};

function describedGrowth(view: ReadTx, copy: Copy, bytes: number): Described {
  const summary = `volume ${copy.name} is growing to ${printBytes(bytes)}`;
  return { key: `${copy.id}/${bytes}`, subjects: subjectsOf(view, copy), summary };
}

function failedGrowthsOf(view: ReadTx, { disk, id }: Copy): readonly NormalizedVolumeJob[] {
  return view.volumeJobs.byOwner(id).filter((job) => sizeOf(job) > (disk?.capacityBytes ?? 0) && hasFailed(job));
}

export const conversions: OperationSource = {
  kind: "conversion",
  running: (view, about) =>
    copiesOf(view, about).flatMap((copy) => {
      const job = pendingConversionOf(view, copy);
      if (job === undefined) return [];
      const { final } = job.work.value;
      return {
        ...describedConversion(view, copy),
        author: sizeAuthorOf(view, copy.name),
        startedAtMs: job.meta.createdAtMs,
        waiting: final ? "the final copy" : "the copy",
        cancel: final ? undefined : cancelCall("conversion", copy),
      };
    }),
  ended: (view) =>
    view.volumes.all().flatMap((copy): Ended | [] => {
      if ((copy.disk?.capacityBytes ?? 0) > 0) return { ...describedConversion(view, copy), outcome: "succeeded" };
      const job = convertJobOf(view, copy);
      return job !== undefined && hasFailed(job) ? { ...describedConversion(view, copy), outcome: failureOf(job) } : [];
    }),
};

function describedConversion(view: ReadTx, copy: Copy): Described {
  return { key: copy.id, subjects: subjectsOf(view, copy), summary: `volume ${copy.name} is being converted` };
}

function copiesOf(view: ReadTx, about: Subject | undefined): readonly Copy[] {
  return about?.kind === "volume" ? view.volumes.byName(about.name) : view.volumes.all();
}

function subjectsOf(view: ReadTx, copy: Copy): readonly Subject[] {
  return [subject("volume", copy.name), subject("node", hostOf(view, copy))];
}

function cancelCall(kind: "conversion" | "failover" | "growth", { name }: Copy): CancelCall {
  return { method: "cancelVolumeOperation", request: { kind, volume: name } };
}

function failureOf({ status }: NormalizedVolumeJob): Outcome {
  return isReason(status.why, "cancelled") ? "cancelled" : { error: status.error };
}
