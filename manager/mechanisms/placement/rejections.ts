// Messages that explain why a node rejects a task and suggest the smallest remedy. The decisions are in filters.ts.

import { printBytes, printCpus } from "../../../proto/base/units.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability, type Platform, type PortConfig, type Resources } from "../../../proto/gen/specs.ts";
import type { Affinity } from "../../../proto/model/service/affinity.ts";
import { type Constraint, constraintValue } from "../../../proto/model/service/constraint.ts";
import { printResource, resourceCount } from "../../../proto/model/service/generic-resource.ts";
import { firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import { printPort } from "../../../proto/model/network/port.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { PLUGIN_GUIDE } from "../../../proto/model/volume/drivers.ts";
import { unlockAdvice } from "../../../proto/model/autolock/locked.ts";
import type { NodeLoad, Capacity } from "./node-load.ts";

export interface Rejection {
  readonly message: string;
  /** What would satisfy this filter, such as "drop constraint node.labels.zone==a". */
  readonly remedy: string;
}

export function rejectedByOwner(nodeId: string): Rejection {
  return { message: `the task belongs to node ${nodeId}`, remedy: `wait for node ${nodeId}` };
}

export function rejectedByState(node: NormalizedNode): Rejection {
  const name = nodeName(node);
  if (node.status.locked === true) return { message: "the node is locked", remedy: unlockAdvice(name) };
  if (isDown(node)) return { message: `the node is down${because(node)}`, remedy: `bring node ${name} back` };
  if (node.status.state !== NodeStatus_State.READY)
    return { message: `the node has not reported yet${because(node)}`, remedy: `wait for node ${name} to report` };
  if (node.description.shuttingDown)
    return { message: "the node is shutting down", remedy: `wait for node ${name} to restart` };
  const availability = node.spec.availability === NodeSpec_Availability.DRAIN ? "drain" : "pause";
  return {
    message: `the node accepts no new tasks: its availability is ${availability}`,
    remedy: `make node ${name} active`,
  };
}

function because({ status }: NormalizedNode): string {
  return status.message === "" ? "" : ` (${status.message})`;
}

export function rejectedByLevel(node: NormalizedNode, level: number): Rejection {
  const runs = node.description.engineVersion || "an older version";
  return {
    message: `the task needs tsswarm ${firstReleaseOfLevel(level)} or later: the node runs ${runs}`,
    remedy: `upgrade node ${nodeName(node)}`,
  };
}

export function rejectedByUserns(node: NormalizedNode): Rejection {
  return {
    message: "the task needs a user namespace with idmapped mounts: the node does not support them",
    remedy: `run "tsswarm doctor" on ${nodeName(node)}, fix its userns check and restart the daemon`,
  };
}

export function rejectedByBtrfs(node: NormalizedNode, volume: string): Rejection {
  return {
    message: `the size of volume ${volume} needs btrfs: the node does not support it`,
    remedy: `run "tsswarm doctor" on ${nodeName(node)}, and install what it names`,
  };
}

export function rejectedByDriver(node: NormalizedNode, driver: string): Rejection {
  return {
    message: `the task needs volume plugin ${driver}: it is not running on the node`,
    remedy: `start plugin ${driver} on ${nodeName(node)} (${PLUGIN_GUIDE})`,
  };
}

export function rejectedByConstraint(node: NormalizedNode, constraint: Constraint): Rejection {
  const { subject, text } = constraint;
  const value = constraintValue(node, constraint);
  const found = value === "" ? "has none" : `has ${JSON.stringify(value)}`;
  const remedy = `drop constraint ${text}`;
  if (subject.kind === "unknown") return { message: `no node can meet constraint ${text}: ${subject.reason}`, remedy };
  const isLabel = subject.kind === "nodeLabel" && constraint.equal;
  return {
    message: `constraint ${text} is not met: the node ${found}`,
    remedy: isLabel ? `${remedy} or label node ${nodeName(node)} with ${subject.label}=${constraint.value}` : remedy,
  };
}

export function rejectedByPlatform({ description }: NormalizedNode, wanted: readonly Platform[]): Rejection {
  const names = wanted.map(platformText).join(" or ");
  const own = description.platform === undefined ? "an unknown platform" : platformText(description.platform);
  return { message: `platform ${names} is required: the node is ${own}`, remedy: `allow --platform ${own}` };
}

export function rejectedByImage({ description }: NormalizedNode, offered: readonly Platform[]): Rejection {
  const names = offered.map(platformText).join(", ");
  const own = description.platform === undefined ? "an unknown platform" : platformText(description.platform);
  return { message: `the image is for ${names}: the node is ${own}`, remedy: `use an image for ${own}` };
}

function platformText({ os, architecture }: Platform): string {
  return [os === "" ? "*" : os, ...(architecture === "" ? [] : [architecture])].join("/");
}

/** Returns an empty list if everything fits. */
export function rejectedByResources(
  load: NodeLoad,
  { nanoCpus, memoryBytes, generic }: Resources,
): readonly Rejection[] {
  const name = nodeName(load.node);
  const print = String;
  const kinds = [
    { what: "cpu", needs: nanoCpus, room: load.cpus, print: printCpus, unit: " cpu", flag: "--reserve-cpu" },
    {
      what: "memory",
      needs: memoryBytes,
      room: load.memory,
      print: printBytes,
      unit: " of memory",
      flag: "--reserve-memory",
    },
    ...generic.map((request) => {
      const { kind, names } = request;
      const what = names.length > 0 ? printResource(request) : kind;
      const [needs, room] = [resourceCount(request), load.generic(request)];
      return { what, needs, room, print, unit: ` ${what}`, flag: `--generic-resource ${kind}` };
    }),
  ];
  return kinds
    .filter(({ needs, room }) => needs > 0 && needs > room.free)
    .map(({ what, needs, room, print, unit, flag }) => {
      const { total, free }: Capacity = room;
      const lower = free > 0 ? `, or lower ${flag} to ${print(free)}` : "";
      return {
        message: `insufficient ${what}: needs ${print(needs)}, ${print(free)} of ${print(total)} unreserved`,
        remedy: `free or add ${print(needs - free)}${unit} on ${name}${lower}`,
      };
    });
}

export function rejectedByPort(load: NodeLoad, port: PortConfig): readonly Rejection[] {
  const holder = load.holderOf(port);
  if (holder === undefined) return [];
  const task = load.task(holder);
  const name = task === undefined ? holder : taskName(task);
  return [
    {
      message: `host port ${printPort(port)} is held by ${name}`,
      remedy: `publish a port other than ${port.publishedPort}, or stop ${name} on ${nodeName(load.node)}`,
    },
  ];
}

export function rejectedByReplicas({ most, tasks }: { readonly most: number; readonly tasks: number }): Rejection {
  return {
    message: `it has ${tasks} of the service's tasks, and --replicas-max-per-node is ${most}`,
    remedy: `raise --replicas-max-per-node to ${tasks + 1}`,
  };
}

export function rejectedByAffinity(info: {
  readonly affinity: Affinity;
  /** A task on the node that matches the affinity. */
  readonly companion: NormalizedTask | undefined;
  /** Whether the affinity is the task's own rather than that of a task on the node. */
  readonly isOwn: boolean;
}): Rejection {
  const { affinity, companion, isOwn } = info;
  if (!isOwn)
    return {
      message: `a task on the node has affinity ${affinity.text}`,
      remedy: `drop affinity ${affinity.text} from the service that has it`,
    };
  const found = companion === undefined ? "no matching task is on the node" : `${taskName(companion)} is on the node`;
  return { message: `affinity ${affinity.text} is not met: ${found}`, remedy: `drop affinity ${affinity.text}` };
}
