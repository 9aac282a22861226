// The scheduler's node filters. They run in order, and the first that rejects a node supplies the task's error, in
// Docker Swarm's words. Each can also explain a rejection in detail and suggest a remedy, using rejections.ts.

import { plural } from "../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability, type Placement, type Platform } from "../../../proto/gen/specs.ts";
import type { NodeNeeds } from "../../../proto/gen/volumes.ts";
import { type Affinity, parseAffinity } from "../../../proto/model/service/affinity.ts";
import { meetsPlatforms, runsOneOf } from "../../../proto/model/service/placement.ts";
import { meetsConstraint, parseConstraint } from "../../../proto/model/service/constraint.ts";
import { levelForTask } from "../../../proto/model/features.ts";
import { levelOfVersion, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { tunnelObstacle } from "../../../proto/model/network/tunnel-use.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import type { LimitKind } from "../../../proto/base/limit-kinds.ts";
import { USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { isPlugin } from "../../../proto/model/volume/drivers.ts";
import { sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { type Arrivals, withArrivals } from "./arrivals.ts";
import { rejectedByEncryption } from "./encryption.ts";
import { rejectedByLimit, unenforcedOn } from "./limits.ts";
import type { NodeLoad } from "./node-load.ts";
import {
  type Rejection,
  rejectedByAffinity,
  rejectedByBtrfs,
  rejectedByConstraint,
  rejectedByDriver,
  rejectedByImage,
  rejectedByLevel,
  rejectedByOwner,
  rejectedByPlatform,
  rejectedByPort,
  rejectedByReplicas,
  rejectedByResources,
  rejectedByState,
  rejectedByUserns,
} from "./rejections.ts";

export interface Filter {
  readonly accepts: (load: NodeLoad) => boolean;
  /** Only for filters that read nothing but the node object. Filters with equal keys accept the same nodes. */
  readonly cacheKey?: string;
  /** Summarizes why `count` nodes were rejected. */
  readonly reason: (count: number) => string;
  /** Explains why this node is rejected. Empty exactly when it is accepted. */
  readonly refusals: (load: NodeLoad) => readonly Rejection[];
}

/** A task and its service's current placement, which may have changed since the task was created. */
export interface PlacementRequest {
  readonly task: NormalizedTask;
  readonly placement: Placement;
  /** A node that takes the task even while drained or paused, because its predecessor stopped for that. */
  readonly returnsTo?: string | undefined;
  /** The node on which room is reserved for the task. */
  readonly reservedOn?: string | undefined;
  /** The node to choose if it accepts the task. */
  readonly staysOn?: string | undefined;
  readonly arrivals?: Arrivals | undefined;
  /**
   * Whether a plan may have named its node. Ties are then decided by node ID, not by the order of earlier placements.
   */
  readonly isPlanned?: boolean;
  /** The name of an encrypted network that the task is on. */
  readonly encryptedNetwork?: string | undefined;
  /** The limits that the node must enforce. */
  readonly limits?: readonly LimitKind[];
}

/** A group of equivalent tasks can share the filters. */
export function filtersFor({
  arrivals,
  encryptedNetwork,
  limits = [],
  task,
  placement,
  returnsTo,
}: PlacementRequest): readonly Filter[] {
  const isPrivate = task.spec.container.usernsMode === USERNS_PRIVATE;
  const filters = [
    ownNode(task),
    available(returnsTo),
    ...capabilityFilters(task, { ...placement, encryptedNetwork, userNamespaces: isPrivate }, limits),
    ports(task),
    maxReplicas(task, placement.maxReplicasPerNode),
    affinities(task, placement.affinities.map(parseAffinity)),
  ].flatMap((filter) => filter ?? []);
  return arrivals === undefined ? filters : [...filters, leavesRoom(arrivals, filters)];
}

/** Rejects a node that the other filters accept only until the tasks of its volume moves arrive. */
function leavesRoom(arrivals: Arrivals, others: readonly Filter[]): Filter {
  const accepts = (load: NodeLoad): boolean => {
    const tasks = arrivals(load.node.id);
    const fits = (): boolean => acceptsAll(others, load);
    return tasks.length === 0 || !fits() || withArrivals(load, tasks, fits);
  };
  const rejection = {
    message: "its capacity is reserved for a volume move",
    remedy: "add capacity, or cancel the move",
  };
  return {
    accepts,
    reason: (count) => `capacity reserved for a volume move on ${nodes(count)}`,
    refusals: (load) => (accepts(load) ? [] : [rejection]),
  };
}

/** On a node without tasks, these decide whether it could ever run the task. */
export function capabilityFilters(
  task: NormalizedTask,
  needs: Omit<NodeNeeds, "service">,
  limits: readonly LimitKind[],
): readonly Filter[] {
  const level = levelForTask(task.spec);
  const filters = [
    formatLevelFilter(level),
    ...nodeFilters(needs),
    btrfs(task),
    volumeDrivers(task),
    enforced(limits),
    resources(task),
  ];
  return filters.flatMap((filter) => filter ?? []);
}

/** The filters that also apply to a service's data after the service is gone. */
export function nodeFilters(needs: Omit<NodeNeeds, "service">): readonly Filter[] {
  const filters = [
    constrained(needs.constraints),
    platforms(needs.platforms),
    imagePlatforms(needs.imagePlatforms),
    userNamespaces(needs.userNamespaces),
    encryption(needs.encryptedNetwork),
  ];
  return filters.flatMap((filter) => filter ?? []);
}

export function acceptsAll(filters: readonly Filter[], load: NodeLoad): boolean {
  for (const filter of filters) if (!filter.accepts(load)) return false;
  return true;
}

/** "no suitable node (scheduling constraints not satisfied on 2 nodes; insufficient resources on 1 node)" */
export function explainNoSuitableNode(filters: readonly Filter[], loads: Iterable<NodeLoad>): string {
  const counts = filters.map((filter) => ({ filter, count: 0 }));
  for (const load of loads) {
    const refusing = counts.find(({ filter }) => !filter.accepts(load));
    if (refusing !== undefined) refusing.count += 1;
  }
  const reasons = counts
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count)
    .map(({ filter, count }) => filter.reason(count));
  return reasons.length === 0 ? "no suitable node" : `no suitable node (${reasons.join("; ")})`;
}

/** A global task (slot 0) can only go to its own node. */
function ownNode({ slot, nodeId }: NormalizedTask): Filter | undefined {
  if (slot !== 0) return undefined;
  return {
    accepts: ({ node }) => node.id === nodeId,
    reason: (count) => `${nodes(count)} excluded because the task belongs to another node`,
    refusals: ({ node }) => (node.id === nodeId ? [] : [rejectedByOwner(nodeId)]),
  };
}

function available(returnsTo: string | undefined): Filter {
  const takesBack = (node: NormalizedNode): boolean =>
    node.status.state === NodeStatus_State.READY && !node.description.shuttingDown && !isForceDrained(node);
  const accepts = ({ node }: NodeLoad): boolean => (node.id === returnsTo ? takesBack(node) : isAvailable(node));
  return {
    accepts,
    cacheKey: `available ${returnsTo ?? ""}`,
    reason: (count) => `${nodes(count)} not available for new tasks`,
    refusals: (load) => (accepts(load) ? [] : [rejectedByState(load.node)]),
  };
}

/** Whether the node accepts new tasks. */
export function isAvailable({ description, status, spec }: NormalizedNode): boolean {
  if (description.shuttingDown) return false;
  return status.state === NodeStatus_State.READY && spec.availability === NodeSpec_Availability.ACTIVE;
}

/** Whether the node's tasks must stop at once, regardless of the consequences. */
export function isForceDrained({ spec }: NormalizedNode): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN && spec.drainForce;
}

/** Rejects nodes that are too old for the task, because they would ignore the fields they do not know. */
export function formatLevelFilter(level: number): Filter | undefined {
  if (level === 1) return undefined;
  const knows = (node: NormalizedNode): boolean => levelOfVersion(node.description.engineVersion) >= level;
  return {
    accepts: ({ node }) => knows(node),
    reason: (count) => `tsswarm older than ${firstReleaseOfLevel(level)} on ${nodes(count)}`,
    refusals: ({ node }) => (knows(node) ? [] : [rejectedByLevel(node, level)]),
  };
}

function constrained(texts: readonly string[]): Filter | undefined {
  if (texts.length === 0) return undefined;
  const constraints = texts.map(parseConstraint);
  return {
    accepts: ({ node }) => constraints.every((constraint) => meetsConstraint(node, constraint)),
    cacheKey: `constraints ${JSON.stringify(texts)}`,
    reason: (count) => `scheduling constraints not satisfied on ${nodes(count)}`,
    refusals: ({ node }) =>
      constraints
        .filter((constraint) => !meetsConstraint(node, constraint))
        .map((constraint) => rejectedByConstraint(node, constraint)),
  };
}

function platforms(wanted: readonly Platform[]): Filter | undefined {
  if (wanted.length === 0) return undefined;
  const fits = (node: NormalizedNode): boolean => meetsPlatforms(node, wanted);
  return {
    accepts: ({ node }) => fits(node),
    reason: (count) => `unsupported platform on ${nodes(count)}`,
    refusals: ({ node }) => (fits(node) ? [] : [rejectedByPlatform(node, wanted)]),
  };
}

function imagePlatforms(offered: readonly Platform[]): Filter | undefined {
  if (offered.length === 0) return undefined;
  const fits = (node: NormalizedNode): boolean => runsOneOf(node, offered);
  return {
    accepts: ({ node }) => fits(node),
    reason: (count) => `unsupported platform on ${nodes(count)}`,
    refusals: ({ node }) => (fits(node) ? [] : [rejectedByImage(node, offered)]),
  };
}

function userNamespaces(isNeeded: boolean): Filter | undefined {
  if (!isNeeded) return undefined;
  const accepts = ({ node }: NodeLoad): boolean => node.description.userNamespaces === true;
  return {
    accepts,
    reason: (count) => `no support for user namespaces on ${nodes(count)}`,
    refusals: (load) => (accepts(load) ? [] : [rejectedByUserns(load.node)]),
  };
}

function encryption(network: string | undefined): Filter | undefined {
  if (network === undefined) return undefined;
  return {
    accepts: ({ node }) => tunnelObstacle(node) === undefined,
    reason: (count) => `encrypted networks not supported on ${nodes(count)}`,
    refusals: ({ node }) => [rejectedByEncryption(node, network) ?? []].flat(),
  };
}

function btrfs({ spec }: NormalizedTask): Filter | undefined {
  const sized = spec.container.mounts.find((mount) => sizedOptionsOf(mount) !== undefined);
  if (sized === undefined) return undefined;
  return {
    accepts: ({ node }) => hasBtrfs(node),
    reason: (count) => `no btrfs for a volume with a size on ${nodes(count)}`,
    refusals: ({ node }) => (hasBtrfs(node) ? [] : [rejectedByBtrfs(node, sized.source || sized.target)]),
  };
}

/** Whether the node can have volumes with a size. */
export function hasBtrfs({ description }: NormalizedNode): boolean {
  return description.volumeSupport?.btrfs === true;
}

function volumeDrivers({ spec }: NormalizedTask): Filter | undefined {
  const drivers = [...new Set(spec.container.mounts.map(({ volumeDriver }) => volumeDriver).filter(isPlugin))];
  if (drivers.length === 0) return undefined;
  const missing = ({ description }: NormalizedNode): readonly string[] =>
    drivers.filter((driver) => description.volumeSupport?.drivers.includes(driver) !== true);
  return {
    accepts: ({ node }) => missing(node).length === 0,
    reason: (count) => `missing plugin on ${nodes(count)}`,
    refusals: ({ node }) => missing(node).map((driver) => rejectedByDriver(node, driver)),
  };
}

function enforced(limits: readonly LimitKind[]): Filter | undefined {
  if (limits.length === 0) return undefined;
  return {
    accepts: ({ node }) => unenforcedOn(node, limits).length === 0,
    reason: (count) => `resource limits not enforced on ${nodes(count)}`,
    refusals: ({ node }) => unenforcedOn(node, limits).map((kind) => rejectedByLimit(node, kind)),
  };
}

function resources(task: NormalizedTask): Filter {
  return {
    accepts: (load) => load.hasRoomFor(task),
    reason: (count) => `insufficient resources on ${nodes(count)}`,
    refusals: (load) => rejectedByResources(load, task.spec.reservations),
  };
}

function ports(task: NormalizedTask): Filter | undefined {
  if (task.ports.length === 0) return undefined;
  return {
    accepts: (load) => load.hasPortsFor(task),
    reason: (count) => `host-mode port already in use on ${nodes(count)}`,
    refusals: (load) => task.ports.flatMap((port) => rejectedByPort(load, port)),
  };
}

/** The limit does not apply to tasks of global services, which have no slot. */
function maxReplicas({ serviceId, slot }: NormalizedTask, most: number): Filter | undefined {
  if (most === 0 || slot === 0) return undefined;
  return {
    accepts: (load) => load.tasksOf(serviceId) < most,
    reason: (count) => `max replicas per node limit exceed on ${nodes(count)}`,
    refusals: (load) => {
      const tasks = load.tasksOf(serviceId);
      return tasks < most ? [] : [rejectedByReplicas({ most, tasks })];
    },
  };
}

/** Checks the task's own affinities and the anti-affinities of the tasks on the node. */
function affinities(task: NormalizedTask, wanted: readonly Affinity[]): Filter {
  const holds = (load: NodeLoad, affinity: Affinity): boolean =>
    (load.companion(affinity) !== undefined) === affinity.together;
  return {
    accepts: (load) => wanted.every((affinity) => holds(load, affinity)) && load.repelling(task) === undefined,
    reason: (count) => `service affinity not satisfied on ${nodes(count)}`,
    refusals: (load) => [
      ...wanted
        .filter((affinity) => !holds(load, affinity))
        .map((affinity) => rejectedByAffinity({ affinity, companion: load.companion(affinity), isOwn: true })),
      ...[load.repelling(task)]
        .filter((affinity) => affinity !== undefined)
        .map((affinity) => rejectedByAffinity({ affinity, companion: undefined, isOwn: false })),
    ],
  };
}

function nodes(count: number): string {
  return `${count} ${plural(count, "node")}`;
}
