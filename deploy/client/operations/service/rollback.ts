// Restores a service's previous spec or an earlier revision, or plans that.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { Service } from "../../../../proto/gen/objects.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type ChangeRequest, type ServiceProgress, changeService, currentService, followChange } from "./change.ts";
import { imageVolumesOf } from "./images.ts";
import { type TaskPlan, planService } from "./plan.ts";

export interface RollbackRequest extends ChangeRequest {
  /** The default, 0, is the previous spec. */
  readonly revision?: number | undefined;
}

export async function rollbackService(
  client: OperationClient,
  { confirm, detach, ref, revision = 0 }: RollbackRequest,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const response = await changeService(client, { confirm, detach, ref }, async (current) => ({
    rollbackTo: revision,
    imageVolumes: await imageVolumesOf(client, await earlierSpec(client, current, revision)),
  }));
  return followChange(client, { ...response, detach, isRollback: true }, onProgress);
}

export async function planRollbackService(
  client: OperationClient,
  { ref, revision = 0 }: RollbackRequest,
): Promise<TaskPlan> {
  const service = await currentService(client, ref);
  const spec = await earlierSpec(client, service, revision);
  const missing = revision === 0 ? "previous specification" : `revision ${revision}`;
  if (spec === undefined) throw preconditionError(`service ${ref} has no ${missing}`);
  const imageVolumes = await imageVolumesOf(client, spec);
  return planService(client, { id: service.id, spec, imageVolumes, rollbackTo: revision });
}

async function earlierSpec(
  client: OperationClient,
  { id, previousSpec }: Service,
  to: number,
): Promise<ServiceSpec | undefined> {
  if (to === 0) return previousSpec;
  const control = await client.control();
  const { revisions } = await collectPages(control.listRevisions({ ref: id }, { signal: client.signal }));
  return revisions.find(({ number }) => number === to)?.spec;
}
