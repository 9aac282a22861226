// Plans `up --renew-anon-volumes`. A service gets the deployment's ID as its renewal, which replaces its tasks, and their
// nodes exchange the volumes (agent/volume/renew.ts). Its own rollback restores the earlier renewal and data.

import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { isGlobal, replicasOf, scheduleOf } from "../../../../proto/model/service/mode.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { followsImage } from "../../../../proto/model/volume/anonymous.ts";
import { inFirstSlot } from "../../../../proto/model/volume/project-volumes.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { homesOf, missedHomes } from "../rollout/global-renewal.ts";
import { nodesFor } from "../rollout/service-progress.ts";
import type { Draft } from "./draft.ts";

/** A service without such volumes is unchanged, so that its tasks keep running. */
export function withRenewal({ deploymentId, real }: Draft, spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (renewablePaths(real, spec).length === 0) return spec;
  // Only a task that the deployment starts renews a volume. An autoscaled service gets one for every new version.
  const isStopped = replicasOf(spec) === 0 && spec.autoscale === undefined;
  const nodes = isGlobal(spec) ? nodesFor(real, { spec }) : undefined;
  const reject = (why: string, fix: string): SwarmError =>
    preconditionError(
      `service ${spec.name} starts no task ${why}, so its anonymous volumes cannot be renewed: ${fix}, or omit --renew-anon-volumes`,
    );
  if (isStopped) throw reject("in this deploy", "give it a replica for this deploy");
  if (scheduleOf(spec) !== undefined) throw reject("in this deploy", "remove its schedule for this deploy");
  if (nodes?.size === 0) throw reject("in this deploy", "make a node that meets its placement ready and active");
  const [missed] = nodes === undefined ? [] : missedHomes(real, spec);
  if (missed !== undefined)
    throw reject(`on node ${nodeName(missed)}`, "make that node ready and active, or remove it");
  return { ...spec, task: { ...spec.task, volumeRenewal: deploymentId } };
}

/** What the user has to agree to: one line for each service. */
export function renewalLosses(view: ReadTx, { deploymentId, steps }: Draft): readonly string[] {
  return steps.flatMap(({ step: { name, service } }) => {
    if (service?.task?.volumeRenewal !== deploymentId) return [];
    const paths = renewablePaths(view, normalizeServiceSpec(service)).join(", ");
    const isFinal = liveServiceNamed(view, name) === undefined ? ", even if the deploy fails" : "";
    return `service ${name}: the data in ${paths} goes to the trash and starts again from the image${isFinal}`;
  });
}

/** A service that is not deployed has data only in the volumes that an earlier one left. */
function renewablePaths(view: ReadTx, spec: NormalizedServiceSpec): readonly string[] {
  const isDeployed = liveServiceNamed(view, spec.name) !== undefined;
  const isLeft = (mount: Mount): boolean =>
    view.volumes.byName(inFirstSlot(mount.source)).length > 0 ||
    (isGlobal(spec) && homesOf(view, spec, [mount]).length > 0);
  return spec.task.container.mounts
    .filter((mount) => followsImage(mount) && (isDeployed || isLeft(mount)))
    .map(({ target }) => target);
}
