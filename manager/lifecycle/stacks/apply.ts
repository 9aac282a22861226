// Applies one step of a deployment. Planning runs these functions on a copy of the state and the leader's pass runs
// them for real, so an accepted plan fails later only if the cluster has changed.

import { defined } from "../../../proto/base/assert.ts";
import {
  Action,
  type NormalizedStep,
  StepKind,
  StepState,
  isRemoval,
  withoutPayload,
} from "../../../proto/model/service/stack.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { dropFile } from "../../mechanisms/secret-store/stored.ts";
import { addNetwork, dropNetwork } from "../networks/networks.ts";
import { updateNetwork } from "./network-update.ts";
import { stepFileKind, writeFile } from "./secrets.ts";
import { type Writer, withRollbackSpec, writeService } from "./write-service.ts";

/** Writes the object and marks the step as started or done. Throws the same errors as the API. */
export function applyStep(writer: Writer, step: NormalizedStep): void {
  const info = step.action === Action.KEEP ? {} : written(writer, step);
  const state = step.kind === StepKind.SERVICE && !isRemoval(step) ? StepState.STARTED : StepState.DONE;
  writer.tx.deploymentSteps.update(withoutPayload({ ...step, ...info, state }));
}

function written(writer: Writer, step: NormalizedStep): Partial<NormalizedStep> {
  const { tx } = writer;
  if (isRemoval(step)) {
    const { inheritsMetadata, maintenance } = liveService(tx, step.objectId) ?? {};
    const remembered = { ...withRollbackSpec(tx, step), inheritsMetadata, maintenance };
    removeObject(tx, step);
    return remembered;
  }
  if (step.kind === StepKind.SERVICE) return writeService(writer, step);
  if (step.kind !== StepKind.NETWORK) return writeFile(writer, step);
  if (step.action === Action.UPDATE) return { network: updateNetwork(tx, step) };
  const objectId = writer.newId();
  addNetwork(tx, objectId, defined(step.network, "the spec of a step's network"));
  return { objectId };
}

/** Ignores an object that is already gone. Throws if it is in use. */
export function removeObject(tx: WriteTx, step: NormalizedStep): void {
  const { kind, objectId } = step;
  if (kind === StepKind.SERVICE) {
    const service = liveService(tx, objectId);
    if (service !== undefined) tx.services.update({ ...service, pendingDelete: true });
  } else if (kind === StepKind.NETWORK) {
    if (tx.networks.get(objectId) !== undefined) dropNetwork(tx, objectId);
  } else {
    const file = tx[`${stepFileKind(step)}s`].get(objectId);
    if (file !== undefined) dropFile(tx, stepFileKind(step), file);
  }
}
