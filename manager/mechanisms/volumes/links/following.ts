// Keeps a follower on the node of the service that it follows, and that service on a node where its followers can run.

import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { plural } from "../../../../proto/base/text.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import { hasTaskReason } from "../../../../proto/model/task/status.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { type Obstacle, volumeErrorOf } from "../../../../proto/model/volume/wait.ts";
import { isAvailable } from "../../placement/filters.ts";
import { type Followed, followedBy, partnersOf } from "../../placement/followers.ts";
import type { NodeLoad } from "../../placement/node-load.ts";
import { predecessorOf } from "../../placement/standby.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { VolumeFilter } from "../filter.ts";
import { moveAwaitedBy, waitingForMove } from "../moves/tasks.ts";
import { obstacleFor, waitsForVolumes } from "../obstacle.ts";
import { plannedTask, slotsOf } from "../placement/slots.ts";
import { type Requirement, requirementsOf, satisfies } from "../requirements.ts";
import { nextTaskOf } from "../uses.ts";
import { narrowed } from "./preferences.ts";
import { whyCannotJoin } from "./room.ts";

/** Returns the task's filters. Their obstacles say what the linked service is waiting for. */
export function followingFilters(tx: ReadTx, task: NormalizedTask): readonly VolumeFilter[] {
  const service = tx.services.get(task.serviceId);
  if (service === undefined || isPlaceholder(task)) return [];
  const holders = holdersOf(tx, service, task);
  if (holders.length > 0) return [heldFilter(tx, { service, task }, holders)];
  return followedBy(tx, task).map((followed) => followerFilter(tx, followed));
}

/** Whether the task must go to another node, for a service that it follows or one that follows it. */
export function isSeparated(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  const holders = holdersOf(tx, service, task);
  const choices = followedBy(tx, task).map(({ placed }) => placed.map(({ nodeId }) => nodeId));
  if (holders.length > 0) choices.push(heldNodes(tx, service, holders).map(({ id }) => id));
  return choices.some((nodeIds) => nodeIds.length > 0 && !nodeIds.includes(task.nodeId));
}

function followerFilter(tx: ReadTx, { name, pending, placed }: Followed): VolumeFilter {
  const accepts = ({ node }: NodeLoad): boolean => placed.some(({ nodeId }) => nodeId === node.id);
  const rejection = {
    message: `the task follows service ${name}, which has no task on the node`,
    remedy: `run service ${name} on a node that suits both`,
  };
  return {
    accepts,
    reason: (count) => `no task of service ${name} to follow on ${count} ${plural(count, "node")}`,
    refusals: (load) => (accepts(load) ? [] : [rejection]),
    obstacle: () => {
      const [error] = pending.flatMap((task) => volumeErrorOf(task) ?? []);
      if (error !== undefined) return { reason: error, isLasting: true };
      const isStuck =
        pending.length > 0
          ? pending.some(({ status }) => hasTaskReason(status, "no-suitable-node"))
          : placed.flatMap(({ nodeId }) => tx.nodes.get(nodeId) ?? []).some(isAvailable);
      return isStuck ? undefined : { reason: `it is waiting for service ${name}, which it follows, to get a node` };
    },
  };
}

/** The services that restrict a followed task. Its own data, and a service that it follows, take precedence. */
function holdersOf(tx: ReadTx, service: NormalizedService, task: NormalizedTask): readonly NormalizedService[] {
  if (tx.services.byFollowed(service.spec.name).length === 0 || followedBy(tx, task).length > 0) return [];
  return requirementsOf(tx, service, task).length > 0 ? [] : partnersOf(tx, service);
}

/**
 * The nodes that suit the followers' data and constraints. A requirement that no node meets is ignored, so that it
 * stops only the follower. Returns none while a follower's volume awaits activation, because its move can still be
 * undone.
 */
function heldNodes(
  tx: ReadTx,
  service: NormalizedService,
  holders: readonly NormalizedService[],
): readonly NormalizedNode[] {
  const data = holders.map((holder) => awaitedBy(tx, holder));
  if (data.flat().some(({ copies }) => copies.some(awaitsActivation))) return [];
  const allowed = tx.nodes.all().filter((node) => meetsPlacement(node, service.spec.task.placement));
  return narrowed(allowed, [
    ...data.map((requirements) => (node: NormalizedNode) => satisfies(requirements, node.id)),
    ...holders.map((holder) => (node: NormalizedNode) => meetsPlacement(node, holder.spec.task.placement)),
  ]);
}

function awaitedBy(tx: ReadTx, service: NormalizedService): readonly Requirement[] {
  return waitsForVolumes(tx, service) ? requirementsOf(tx, service, nextTaskOf(service, 1)) : [];
}

function heldFilter(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: NormalizedTask },
  holders: readonly NormalizedService[],
): VolumeFilter {
  const held = new Set(heldNodes(tx, service, holders).map(({ id }) => id));
  const names = holders.map(({ spec }) => spec.name).join(", ");
  const from = predecessorOf(tx, task)?.nodeId;
  const slots = holders.filter(({ id }) => tx.tasks.byService(id).some(isServing)).flatMap((each) => slotsOf(tx, each));
  // A task that still runs does not leave for a node that has no room for its running followers.
  const accepts = (load: NodeLoad): boolean =>
    held.has(load.node.id) &&
    (from === undefined || from === load.node.id || whyCannotJoin(tx, load, { task, slots }) === undefined);
  const rejection = {
    message: `the task runs together with ${names}, whose volumes, constraints or resources exclude the node`,
    remedy: `let ${names} run on another node`,
  };
  return {
    accepts,
    reason: (count) => `${count} ${plural(count, "node")} unsuitable for ${names}`,
    refusals: (load) => (accepts(load) ? [] : [rejection]),
    obstacle: () => holders.flatMap((holder) => dataObstacleOf(tx, holder) ?? [])[0],
  };
}

function dataObstacleOf(tx: ReadTx, service: NormalizedService): Obstacle | undefined {
  const task = plannedTask({ service, slot: 1 }, "");
  const move = moveAwaitedBy(tx, service, task);
  if (move !== undefined) return { reason: waitingForMove(move) };
  const reason = waitsForVolumes(tx, service) ? obstacleFor(tx, service, task) : undefined;
  if (reason !== undefined) return { reason, isLasting: true };
  const inactive = awaitedBy(tx, service).find(({ copies }) => copies.some(awaitsActivation));
  return inactive && { reason: `it is waiting for volume ${inactive.name} to be activated` };
}
