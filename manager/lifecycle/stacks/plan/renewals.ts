// Plans `up --renew-anon-volumes`. A service gets the deployment's ID as its renewal, which replaces its tasks, and their
// nodes exchange the volumes (agent/volume/renew.ts). Its own rollback restores the earlier renewal and data.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { replicasOf, scheduleOf } from "../../../../proto/model/service/mode.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { followsImage } from "../../../../proto/model/volume/anonymous.ts";
import { inFirstSlot } from "../../../../proto/model/volume/project-volumes.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Draft } from "./draft.ts";

/** A service without such volumes is unchanged, so that its tasks keep running. */
export function withRenewal({ deploymentId, real }: Draft, spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (renewablePaths(real, spec).length === 0) return spec;
  // Only a task that the deployment starts renews a volume. An autoscaled service gets one for every new version.
  const isStopped = replicasOf(spec) === 0 && spec.autoscale === undefined;
  if (isStopped || scheduleOf(spec) !== undefined)
    throw preconditionError(
      `service ${spec.name} starts no task in this deploy, so its anonymous volumes cannot be renewed: ` +
        `${isStopped ? "give it a replica" : "remove its schedule"} for this deploy, or omit --renew-anon-volumes`,
    );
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
