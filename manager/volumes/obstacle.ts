// Explains why a task cannot reach its data, naming the volume, the node and the operator's options.

import { shortList } from "../../proto/base/short-list.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { levelForTask } from "../../proto/model/features.ts";
import { cannotEncrypt } from "../../proto/model/network/tunnel-use.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../proto/model/objects.ts";
import { volumePolicyOf } from "../../proto/model/volume/storage.ts";
import { encryptedNetworkOf, rejectedByEncryption } from "../placement/encryption.ts";
import { formatLevelFilter } from "../placement/filters.ts";
import { meetsPlacement } from "../../proto/model/service/placement.ts";
import { routesOf } from "../../proto/model/routes/routes.ts";
import { ROUTES } from "../../proto/model/routes/features.ts";
import { NodeLoad } from "../placement/node-load.ts";
import { type Rejection, rejectedByResources } from "../placement/rejections.ts";
import type { ReadTx } from "../store/tx.ts";
import { hostOf } from "./copies.ts";
import { drainFailureOf, followsMove } from "./moves/holds.ts";
import { hasReplicas } from "./replicas/desired.ts";
import { type Requirement, requirementsOf, satisfies } from "./requirements.ts";
import { type VolumeTask, hasStarted, nextTaskOf } from "./uses.ts";

const NODES_NAMED_MAX = 5;

/**
 * Whether the effective policy is `wait`. It always is for a volume with replicas, which has a failover instead, and
 * for one that is moving.
 */
export function waitsForVolumes(tx: ReadTx, service: NormalizedService): boolean {
  return (
    volumePolicyOf(tx.clusters.all()[0], service.spec) === "wait" ||
    hasReplicas(tx, service) ||
    followsMove(tx, service)
  );
}

/** Whether a successor of the task would have to wait for its data. Stopping the task would then be an outage. */
export function isHeldByVolume(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  const requirements = requirementsOf(tx, service, nextTaskOf(service, task.slot));
  if (requirements.length === 0 || !waitsForVolumes(tx, service)) return false;
  const hasData = hasStarted(task) || requirements.some(({ copies }) => copies.some((copy) => copy.hasData));
  return hasData && obstacleOf(tx, service, requirements) !== undefined;
}

/** Like `obstacleOf`, for the task's own volumes. */
export function obstacleFor(tx: ReadTx, service: NormalizedService, task: VolumeTask): string | undefined {
  return obstacleOf(tx, service, requirementsOf(tx, service, task));
}

/** Returns undefined if a node with all the data accepts the service's tasks. Usage by other tasks is ignored. */
export function obstacleOf(
  tx: ReadTx,
  service: NormalizedService,
  requirements: readonly Requirement[],
): string | undefined {
  const ambiguous = requirements.find(({ isAmbiguous }) => isAmbiguous);
  if (ambiguous !== undefined)
    return `volume ${ambiguous.name} has data on ${nodesOf(tx, ambiguous.copies)}: choose the right copy with ${useCommand(ambiguous.name)}`;
  const isUsable = (copy: NormalizedVolumeCopy): boolean => troubleOf(tx, service, copy) === undefined;
  for (const { copies } of requirements)
    if (!copies.some(isUsable)) return copies.map((copy) => troubleOf(tx, service, copy)).at(0);
  const [first] = requirements;
  if (first === undefined || first.copies.some((copy) => isUsable(copy) && satisfies(requirements, copy.nodeId)))
    return undefined;
  const locations = requirements.map(({ copies, name }) => `volume ${name} is on ${nodesOf(tx, copies)}`);
  return `${locations.join(" and ")}, but the task needs them on one node: copy one over and choose it with ${useCommand("NAME")}`;
}

function troubleOf(tx: ReadTx, service: NormalizedService, copy: NormalizedVolumeCopy): string | undefined {
  const node = tx.nodes.get(copy.nodeId);
  const host = hostOf(tx, copy);
  const forget = `start on an empty volume with "tsswarm volume forget ${copy.name}"`;
  const move = `move it with "tsswarm volume move ${copy.name} NODE"`;
  const leave = `leave the data behind with "tsswarm service update --on-volume-unavailable empty ${service.spec.name}"`;
  const use = hasReplicas(tx, service)
    ? `promote a replica with "tsswarm volume failover ${copy.name}"`
    : `choose another copy with ${useCommand(copy.name)}`;
  const others = hasReplicas(tx, service) ? `or ${use}` : `${use}, or ${leave}`;
  const where = `volume ${copy.name} is on ${host}`;
  if (node === undefined) return `${where}, which was removed from the cluster: ${use}, or ${forget}`;
  if (node.status.state === NodeStatus_State.DOWN)
    return `${where}, which is down: bring ${host} back, ${use}, or ${forget}`;
  if (copy.missing) return `volume ${copy.name} is missing on ${host}: restore it there, ${use}, or ${forget}`;
  if (node.spec.availability !== NodeSpec_Availability.ACTIVE) {
    const failure = drainFailureOf(tx, node, copy.name);
    if (failure !== undefined) return `${where}, which is drained, and could not be moved: ${failure}`;
    const isDrained = node.spec.availability === NodeSpec_Availability.DRAIN;
    const byDrain = `move it with "tsswarm node drain --move-volumes ${host}"`;
    return `${where}, which is ${isDrained ? "drained" : "paused"}: run "tsswarm node update --availability active ${host}", ${isDrained ? byDrain : move}, ${others}`;
  }
  if (!meetsPlacement(node, service.spec.task.placement))
    return `${where}, which the service's constraints exclude: change the constraints or the node's labels, ${move}, ${others}`;
  if (node.status.state !== NodeStatus_State.READY) return `${where}, which has not reported yet: wait for ${host}`;
  const rejection = rejectionWhenEmpty(tx, node, service);
  return rejection === undefined ? undefined : `${where}, ${cannotTake(rejection)}`;
}

/** Returns a rejection if the node is too old, too small or without WireGuard for the service's tasks even when empty. */
function rejectionWhenEmpty(
  tx: ReadTx,
  node: NormalizedNode,
  { endpoint, spec }: NormalizedService,
): Rejection | undefined {
  const { task } = spec;
  const networks = [
    ...task.networks.map(({ target }) => ({ networkId: target })),
    ...(endpoint?.virtualAddresses ?? []),
  ];
  const encrypted = cannotEncrypt(node) ? encryptedNetworkOf(tx, { networks }) : undefined;
  if (encrypted !== undefined) return rejectedByEncryption(node, encrypted);
  const level = Math.max(levelForTask(task), routesOf(spec).length === 0 ? 1 : ROUTES.level);
  const load = new NodeLoad(node, []);
  return formatLevelFilter(level)?.refusals(load)[0] ?? rejectedByResources(load, task.reservations)[0];
}

export function cannotTake({ remedy, message }: Rejection): string {
  return `which cannot take the task (${message}): ${remedy}`;
}

export function useCommand(name: string): string {
  return `"tsswarm volume use ${name} NODE"`;
}

/** "w1, w2" */
export function nodesOf(tx: ReadTx, copies: readonly NormalizedVolumeCopy[]): string {
  const names = copies.map((copy) => hostOf(tx, copy)).sort();
  return shortList(names, NODES_NAMED_MAX);
}
