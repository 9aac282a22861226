// Queries on the store that the API and several passes share.

import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask, NormalizedCluster } from "../../../proto/model/objects.ts";
import { type NormalizedStep, hasEnded } from "../../../proto/model/service/stack.ts";
import type { NormalizedVolumeRestore } from "../../../proto/model/volume/objects.ts";
import { mountSourceForSlot, storageKindOf } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "./tx.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";

/** Returns the service unless it is being removed. */
export function liveService(view: ReadTx, id: string): NormalizedService | undefined {
  const service = view.services.get(id);
  return service?.pendingDelete === false ? service : undefined;
}

export function liveServices(view: ReadTx): NormalizedService[] {
  return view.services.all().filter(({ pendingDelete }) => !pendingDelete);
}

/** The live services without the temporary jobs of `service run`, which deploys and new secrets leave alone. */
export function deployedServices(view: ReadTx): NormalizedService[] {
  return liveServices(view).filter(({ spec }) => !isOneOff(spec));
}

/** A service frees its name when its removal starts, so several may share a name but at most one is live. */
export function liveServiceNamed(view: ReadTx, name: string): NormalizedService | undefined {
  return view.services.byName(name).find(({ pendingDelete }) => !pendingDelete);
}

/** The current labels of the task's service, or those that the task was created with if the service is gone. */
export function serviceLabelsOf(view: ReadTx, task: NormalizedTask): Readonly<Record<string, string>> {
  return view.services.get(task.serviceId)?.spec.labels ?? task.serviceLabels;
}

/** False for an unassigned task, a removed node and a node that has yet to report to a new leader. */
export function isOnDownNode(view: ReadTx, { nodeId }: { readonly nodeId: string }): boolean {
  return isDown(view.nodes.get(nodeId));
}

/** Returns the steps of all stack deployments in progress. Their specs may yet be written or restored. */
export function activeDeploymentSteps(view: ReadTx): readonly NormalizedStep[] {
  return view.deployments
    .all()
    .filter((deployment) => !hasEnded(deployment))
    .flatMap(({ id }) => view.deploymentSteps.byDeployment(id));
}

/** The restores of the task's local volumes, including those that have ended. */
export function restoresFor(view: ReadTx, task: NormalizedTask): readonly NormalizedVolumeRestore[] {
  return task.spec.container.mounts
    .filter((mount) => storageKindOf(mount) === "local")
    .flatMap((mount) => view.volumeRestores.byVolume(mountSourceForSlot(mount, task)));
}

export function theCluster(view: ReadTx): NormalizedCluster {
  const [cluster] = view.clusters.all();
  if (cluster === undefined)
    throw new SwarmError("FailedPrecondition", "this node is not a swarm manager yet", {
      reason: because("no-cluster-yet"),
    });
  return cluster;
}
