// Decides which nodes may get a volume's data, with the scheduler's filters. Restores, replicas, failovers and moves
// all use this rule. Read-only.

import type { NodeNeeds } from "../../../../proto/gen/volumes.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { USERNS_PRIVATE } from "../../../../proto/model/task/userns.ts";
import { needsOfUser } from "../../../../proto/model/users/needs.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import { encryptedNetworkOf } from "../../placement/encryption.ts";
import { capabilityFilters, isAvailable, nodeFilters } from "../../placement/filters.ts";
import { requiredLimits } from "../../placement/limits.ts";
import { NodeLoad } from "../../placement/node-load.ts";
import { type Rejection, rejectedByState } from "../../placement/rejections.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { ownersOf, slotOfVolume } from "../backups/users.ts";
import { readPathFilters } from "../host-paths/read-paths.ts";
import { servicesOn } from "../replicas/desired.ts";
import { storedHomeOf } from "../requirements.ts";
import { homedMounts } from "../uses.ts";
import { type ServiceSlot, needsTask, plannedTask, tasksOfSlot, whyNoRoom, withPartners } from "./slots.ts";

export interface DataRule {
  readonly name: string;
  /** The slots that run where the data is. */
  readonly users: readonly ServiceSlot[];
  /** What else restricts the data: its earlier services, those of the volume that it came from, or a user's limits. */
  readonly inherited: readonly NodeNeeds[];
}

/** The copy's own services decide, or else those that are waiting for it, or else those that last wrote to it. */
export function ruleOf(tx: ReadTx, copy: NormalizedVolumeCopy): DataRule {
  const { name, needs } = copy;
  const homed = slotsOn(tx, copy);
  const isHomeless = ({ service }: ServiceSlot): boolean => storedHomeOf(tx, service, name) === undefined;
  const users = withPartners(tx, homed.length > 0 ? homed : ownersOf(tx, name).filter(isHomeless));
  if (users.length > 0) return { name, users, inherited: [] };
  return { name, users, inherited: needs.length > 0 || copy.homeOf.length > 0 ? needs : deployerNeeds(tx, copy) };
}

/**
 * The limits of the deployers who own the volume's stack. They apply when no service's needs are recorded, as for a
 * volume that was created by a read-only mount or by a task that never started.
 */
function deployerNeeds(tx: ReadTx, { stack }: NormalizedVolumeCopy): readonly NodeNeeds[] {
  return tx.users
    .all()
    .filter((user) => ownsStack(user, stack))
    .map(needsOfUser)
    .filter(({ constraints, userNamespaces }) => constraints.length > 0 || userNamespaces);
}

/** The slots that have their home on the copy and still mount it. */
export function slotsOn(tx: ReadTx, copy: NormalizedVolumeCopy): readonly ServiceSlot[] {
  return servicesOn(tx, copy).flatMap((service) => {
    const [slot] = homedMounts(service).flatMap((mount) => slotOfVolume(service, mount, copy.name) ?? []);
    return slot === undefined ? [] : [{ service, slot }];
  });
}

export function needsOf(tx: ReadTx, { endpoint, spec: { name, task } }: NormalizedService): NodeNeeds {
  const { constraints, imagePlatforms, platforms } = task.placement;
  const own = task.networks.map(({ target }) => ({ networkId: target }));
  return {
    service: name,
    constraints,
    platforms,
    imagePlatforms,
    userNamespaces: task.container.usernsMode === USERNS_PRIVATE,
    encryptedNetwork: encryptedNetworkOf(tx, { networks: [...own, ...(endpoint?.virtualAddresses ?? [])] }),
  };
}

/** The part of the rule that outlives the services, and that a copy under another name inherits. */
export function lastingNeeds(tx: ReadTx, { inherited, users }: DataRule): readonly NodeNeeds[] {
  return [...users.map(({ service }) => needsOf(tx, service)), ...inherited];
}

export function unmetNeed(needs: NodeNeeds, node: NormalizedNode): Rejection | undefined {
  const load = new NodeLoad(node, []);
  return nodeFilters(needs).flatMap((filter) => filter.refusals(load))[0];
}

/** Says why the node must not get the data, whatever its state and its other tasks. */
export function whyExcluded(
  tx: ReadTx,
  { inherited, name, users }: DataRule,
  node: NormalizedNode,
): string | undefined {
  const host = nodeName(node);
  const empty = new NodeLoad(node, []);
  for (const user of users) {
    const task = plannedTask(user, node.id);
    const filters = capabilityFilters(task, needsOf(tx, user.service), requiredLimits(tx, task));
    const [found] = filters.flatMap((filter) => filter.refusals(empty));
    if (found !== undefined)
      return `node ${host} cannot run service ${user.service.spec.name} (${found.message}): ${found.remedy}`;
  }
  for (const needs of inherited) {
    const found = unmetNeed(needs, node);
    if (found === undefined) continue;
    return needs.service === ""
      ? `a deployer's limits keep volume ${name} off node ${host} (${found.message}): use another node`
      : `volume ${name} keeps the placement of service ${needs.service}, which excludes node ${host} (${found.message}): use another node, or first mount the volume in a service that may run there`;
  }
  return undefined;
}

/** Says why the node cannot take the data and its tasks now. `load` must not count the tasks of the rule's users. */
export function whyUnfitNow(tx: ReadTx, rule: DataRule, load: NodeLoad): string | undefined {
  const { node } = load;
  const planned = rule.users.filter((user) => needsTask(tx, user)).map((user) => plannedTask(user, node.id));
  const tasks = [...new Map(planned.map((task) => [task.id, task])).values()];
  return (
    whyExcluded(tx, rule, node) ?? whyUnavailable(node) ?? whyNoRoom(tx, load, tasks) ?? whyNoFiles(tx, rule, load)
  );
}

/**
 * Says which host path with files the node lacks. An operator can still copy those after a failure, so `whyExcluded`
 * leaves this out, and the node can get a replica.
 */
function whyNoFiles(tx: ReadTx, { users }: DataRule, load: NodeLoad): string | undefined {
  return users.flatMap(({ service: { spec } }) =>
    readPathFilters(tx, spec)
      .flatMap((filter) => filter.refusals(load))
      .map(
        ({ message, remedy }) => `node ${nodeName(load.node)} cannot run service ${spec.name} (${message}): ${remedy}`,
      ),
  )[0];
}

/** Like `whyUnfitNow`, for copies that go to the node together. */
export function whyCannotTakeOver(
  tx: ReadTx,
  copies: readonly NormalizedVolumeCopy[],
  node: NormalizedNode,
): string | undefined {
  const rules = copies.map((copy) => ruleOf(tx, copy));
  const users = rules.flatMap((rule) => rule.users);
  const load = new NodeLoad(node, tx.tasks.byNode(node.id));
  for (const { id } of users.flatMap((user) => tasksOfSlot(tx, user))) load.drop(id);
  return rules.flatMap((rule) => whyUnfitNow(tx, { ...rule, users }, load) ?? [])[0];
}

export function whyUnavailable(node: NormalizedNode): string | undefined {
  if (isAvailable(node)) return undefined;
  const { message, remedy } = rejectedByState(node);
  return `node ${nodeName(node)} takes no tasks (${message}): ${remedy}`;
}
