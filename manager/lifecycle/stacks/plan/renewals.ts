// Plans `up --renew-anon-volumes`. A service gets the deployment's ID as its renewal, which replaces its tasks, and their
// nodes exchange the volumes (agent/volume/renew.ts). A rollback restores the earlier renewal, and with it the data.

import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { followsImage } from "../../../../proto/model/volume/anonymous.ts";
import { inFirstSlot } from "../../../../proto/model/volume/project-volumes.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Draft } from "./draft.ts";

/** A service without such volumes is unchanged, so that its tasks keep running. */
export function withRenewal({ deploymentId, real }: Draft, spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (renewablePaths(real, spec).length === 0) return spec;
  return { ...spec, task: { ...spec.task, volumeRenewal: deploymentId } };
}

/** What the user has to agree to: one line for each service. */
export function renewalLosses(view: ReadTx, { deploymentId, steps }: Draft): readonly string[] {
  return steps.flatMap(({ step: { name, service } }) => {
    if (service?.task?.volumeRenewal !== deploymentId) return [];
    const paths = renewablePaths(view, normalizeServiceSpec(service)).join(", ");
    const isFinal = liveServiceNamed(view, name) === undefined ? ", even if the deploy fails" : "";
    return `service ${name}: the data in ${paths} is deleted and starts again from the image${isFinal}`;
  });
}

/** A service that is not deployed has data only in the volumes that an earlier one left. */
function renewablePaths(view: ReadTx, { name, task }: NormalizedServiceSpec): readonly string[] {
  const isDeployed = liveServiceNamed(view, name) !== undefined;
  return task.container.mounts
    .filter((mount) => followsImage(mount) && (isDeployed || view.volumes.byName(inFirstSlot(mount.source)).length > 0))
    .map(({ target }) => target);
}
