// Explains why a task cannot reach its data, naming the volume, the node and the operator's options.

import { shortList } from "../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { cannotEncrypt } from "../../../proto/model/network/tunnel-use.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../proto/model/objects.ts";
import { capabilityFilters } from "../placement/filters.ts";
import { requiredLimits } from "../placement/limits.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { NodeLoad } from "../placement/node-load.ts";
import type { Rejection } from "../placement/rejections.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyOn, hostOf } from "./copies.ts";
import { drainFailureOf, followsMove } from "./moves/holds.ts";
import { awaitedData } from "./per-node.ts";
import { needsOf } from "./placement/rule.ts";
import { plannedTask } from "./placement/slots.ts";
import { choices, moves } from "./remedies/options.ts";
import { adviceFor, adviceText, explainLost } from "./remedies/remedies.ts";
import { type Requirement, prefersWaiting, requirementsOf, satisfies } from "./requirements.ts";
import { type VolumeTask, hasStarted, nextTaskOf } from "./uses.ts";

const NODES_NAMED_MAX = 5;

/**
 * Whether the effective policy is `wait`. It always is for a volume with replicas, which has a failover instead, and
 * for one that is moving.
 */
export function waitsForVolumes(tx: ReadTx, service: NormalizedService): boolean {
  return prefersWaiting(tx, service) || followsMove(tx, service);
}

/** Whether a successor of the task would have to wait for its data. Stopping the task would then be an outage. */
export function isHeldByVolume(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  const requirements = awaitedData(tx, service, nextTaskOf(service, task.slot));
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
    return `${dataTitle(ambiguous.name)} has data on ${nodesOf(tx, ambiguous.copies)}: ${adviceText(choices(tx, ambiguous.copies))}`;
  const isUsable = (copy: NormalizedVolumeCopy): boolean => troubleOf(tx, service, copy) === undefined;
  for (const { copies } of requirements)
    if (!copies.some(isUsable)) return copies.map((copy) => troubleOf(tx, service, copy)).at(0);
  const [first] = requirements;
  if (first === undefined || first.copies.some((copy) => isUsable(copy) && satisfies(requirements, copy.nodeId)))
    return undefined;
  const locations = requirements.map(({ copies, name }) => `${dataTitle(name)} is on ${nodesOf(tx, copies)}`);
  const beside = first.copies
    .filter(isUsable)
    .flatMap(({ nodeId }) => tx.nodes.get(nodeId) ?? [])
    .slice(0, 1);
  const [apart] = requirements.find((each) => !satisfies([each], beside[0]?.id ?? ""))?.copies ?? [];
  const remedies =
    apart === undefined
      ? []
      : [
          ...moves(tx, apart, beside),
          ...choices(
            tx,
            beside.map((node) => copyOn(tx, node, apart.name)),
          ),
        ];
  return `${locations.join(" and ")}, but the task needs them on one node: ${adviceText(remedies)}`;
}

function troubleOf(tx: ReadTx, service: NormalizedService, copy: NormalizedVolumeCopy): string | undefined {
  const node = tx.nodes.get(copy.nodeId);
  const host = hostOf(tx, copy);
  const where = `${dataTitle(copy.name)} is on ${host}`;
  const lost = explainLost(tx, copy, { service });
  if (node === undefined || lost !== undefined) return lost;
  if (node.spec.availability !== NodeSpec_Availability.ACTIVE) {
    const failure = drainFailureOf(tx, node, copy.name);
    if (failure !== undefined) return `${where}, which is drained, and could not be moved: ${failure}`;
    const isDrained = node.spec.availability === NodeSpec_Availability.DRAIN;
    return `${where}, which is ${isDrained ? "drained" : "paused"}: ${adviceFor(tx, copy, { service })}`;
  }
  if (!meetsPlacement(node, service.spec.task.placement))
    return `${where}, which the service's constraints exclude: ${adviceFor(tx, copy, { service })}`;
  if (node.status.state !== NodeStatus_State.READY) return `${where}, which has not reported yet: wait for ${host}`;
  const rejection = rejectionWhenEmpty(tx, node, service);
  return rejection === undefined ? undefined : `${where}, ${cannotTake(rejection)}`;
}

/** Returns a rejection if the node could not run the service's tasks even when empty. */
function rejectionWhenEmpty(tx: ReadTx, node: NormalizedNode, service: NormalizedService): Rejection | undefined {
  // A tunnel that is still being set up needs no operator.
  const needs = { ...needsOf(tx, service), ...(cannotEncrypt(node) ? {} : { encryptedNetwork: undefined }) };
  const load = new NodeLoad(node, []);
  const task = plannedTask({ service, slot: 1 }, node.id);
  return capabilityFilters(task, needs, requiredLimits(tx, task)).flatMap((each) => each.refusals(load))[0];
}

export function cannotTake({ remedy, message }: Rejection): string {
  return `which cannot take the task (${message}): ${remedy}`;
}

/** "w1, w2" */
export function nodesOf(tx: ReadTx, copies: readonly NormalizedVolumeCopy[]): string {
  const names = copies.map((copy) => hostOf(tx, copy)).sort();
  return shortList(names, NODES_NAMED_MAX);
}
