// Sets the number of a service's replicas.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { FIXED_COUNT_HINT } from "../../../../proto/model/service/autoscale.ts";
import { withReplicas } from "../../../../proto/model/service/mode.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type Change, type ChangeRequest, type ServiceProgress, changeService, followChange } from "./change.ts";
import { imageVolumesOf } from "./images.ts";

export interface ScaleRequest extends ChangeRequest {
  readonly replicas: number;
}

const WRONG_MODE = "scale can only be used with replicated or replicated-job mode";

export async function scaleService(
  client: OperationClient,
  request: ScaleRequest,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  return followChange(client, { ...(await storeScale(client, request)), detach: request.detach }, onProgress);
}

/** Does not wait, so that several services can be scaled at once. */
export async function storeScale(client: OperationClient, request: ScaleRequest): Promise<Change> {
  const { replicas } = request;
  const change = await changeService(client, request, async ({ spec }) => ({
    spec: scaledSpec(spec, replicas),
    imageVolumes: replicas === 1 ? await imageVolumesOf(client, spec) : undefined,
  }));
  // A service with one replica uses its data exclusively, and its backups depend on that.
  const mayAffectData = replicas === 1 || change.service.spec.backups !== undefined;
  return { ...change, warnings: mayAffectData ? change.warnings : [], ignoresPause: true };
}

/** Rejects an autoscaled service even if it has that many replicas now, because they would not stay. */
function scaledSpec(spec: NormalizedServiceSpec, replicas: number): NormalizedServiceSpec {
  if (spec.autoscale !== undefined) throw preconditionError(`service ${spec.name} is autoscaled: ${FIXED_COUNT_HINT}`);
  return { ...spec, mode: withReplicas(spec.mode, replicas, WRONG_MODE) };
}
