// Sets the number of a service's replicas.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { FIXED_COUNT_HINT } from "../../../../proto/model/service/autoscale.ts";
import { withReplicas } from "../../../../proto/model/service/mode.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type ChangeRequest, type ServiceProgress, changeService, followChange } from "./change.ts";
import { imageVolumesOf } from "./images.ts";

export interface ScaleRequest extends ChangeRequest {
  readonly replicas: number;
}

const WRONG_MODE = "scale can only be used with replicated or replicated-job mode";

export async function scaleService(
  client: OperationClient,
  { confirm, detach, ref, replicas }: ScaleRequest,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const { service, warnings } = await changeService(client, { confirm, ref }, async ({ spec }) => ({
    spec: scaledSpec(spec, replicas),
    imageVolumes: replicas === 1 ? await imageVolumesOf(client, spec) : undefined,
  }));
  // A service with one replica uses its data exclusively, and its backups depend on that.
  const mayAffectData = replicas === 1 || service?.spec?.backups !== undefined;
  return followChange(client, { service, warnings: mayAffectData ? warnings : [], detach }, onProgress);
}

/** Rejects an autoscaled service even if it has that many replicas now, because they would not stay. */
function scaledSpec(spec: NormalizedServiceSpec, replicas: number): NormalizedServiceSpec {
  if (spec.autoscale !== undefined) throw preconditionError(`service ${spec.name} is autoscaled: ${FIXED_COUNT_HINT}`);
  return { ...spec, mode: withReplicas(spec.mode, replicas, WRONG_MODE) };
}
