// Compares where a service may run in the two clusters. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isIngressPort } from "../../../proto/model/network/port.ts";
import type { NormalizedNode, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { meetsConstraints, parseConstraint } from "../../../proto/model/service/constraint.ts";
import { isGlobal, replicasOf } from "../../../proto/model/service/mode.ts";
import { type LimitKind, enforcementAdvice, limitKindsIn, limitValuesOf } from "../../../proto/base/limit-kinds.ts";
import { Fields } from "../../docker/json/fields.ts";
import { readServiceSpec } from "../../docker/json/swarm/read-service.ts";
import { type DockerService, type DockerTask, isRunning } from "../docker-types.ts";
import type { DockerHost, Swarm } from "../survey.ts";
import type { Findings } from "./findings.ts";

interface Placed {
  readonly before: NormalizedServiceSpec;
  readonly after: NormalizedServiceSpec;
  readonly tasks: readonly DockerTask[];
  readonly hasData: boolean;
}

export function withConstraints(spec: NormalizedServiceSpec, constraints: readonly string[]): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, placement: { ...spec.task.placement, constraints } } };
}

export function withOurNodeIds(spec: NormalizedServiceSpec, { hosts }: Swarm): NormalizedServiceSpec {
  const translated = spec.task.placement.constraints.map((text) => {
    const { equal, subject, value } = parseConstraint(text);
    const isId = subject.kind === "attribute" && subject.name === "node.id";
    const host = hosts.find(({ dockerNode }) => isId && dockerNode.ID === value.toLowerCase());
    return host === undefined ? text : `node.id${equal ? "==" : "!="}${host.node.id}`;
  });
  return withConstraints(spec, translated);
}

/** The node once it has Docker's labels. Its own take precedence. */
export function withDockerLabels({ dockerNode, node }: DockerHost): NormalizedNode {
  return { ...node, spec: { ...node.spec, labels: { ...dockerNode.Spec.Labels, ...node.spec.labels } } };
}

export function checkPlacement({ hosts }: Swarm, { after, before, hasData, tasks }: Placed, findings: Findings): void {
  const { name } = after;
  const inDocker = hosts.filter((host) => allows(before, asInDocker(host)));
  const allowed = hosts.filter((host) => allows(after, withDockerLabels(host)));
  const used = hosts.filter(({ dockerNode }) => tasks.some((task) => isRunning(task) && task.NodeID === dockerNode.ID));
  const hasHostPort = after.endpoint.ports.some((port) => !isIngressPort(port));
  const lost = used.filter(
    (host) => !allowed.includes(host) || host.node.spec.availability !== NodeSpec_Availability.ACTIVE,
  );
  const names = (some: readonly DockerHost[]): string => some.map((host) => host.name).join(", ");
  const constraints = before.task.placement.constraints.join(", ") || "none";
  const needsItsNodes = hasData || hasHostPort || isGlobal(after);
  const limits = limitKindsIn(limitValuesOf(after.task.limits));
  const unenforced = ({ node }: DockerHost): LimitKind | undefined =>
    limits.find((kind) => node.description.limitSupport?.missing.includes(kind) === true);
  for (const host of needsItsNodes || allowed.every((each) => unenforced(each) !== undefined) ? used : []) {
    const kind = unenforced(host);
    if (kind !== undefined)
      findings.obstacles.add(
        `${name}: it runs on ${host.name}, which cannot enforce its ${kind} limit: ${enforcementAdvice(kind, host.name)}, or remove the limit in Docker`,
      );
  }
  if (lost.length > 0 && (needsItsNodes || allowed.length === 0))
    findings.obstacles.add(
      `${name}: it runs on ${names(lost)}, where tsswarm would not place it (constraints: ${constraints}): give the node the same availability, role and labels in both clusters`,
    );
  else if (lost.length > 0 || allowed.some((host) => !inDocker.includes(host)))
    findings.differences.add(
      asWarning(
        "migrate-difference",
        `${name}: its constraints allow ${names(allowed)}, and in Docker ${names(inDocker)}`,
      ),
    );
  const closed =
    hasData && !isGlobal(after) ? used.filter(({ dockerNode }) => dockerNode.Spec.Availability !== "active") : [];
  if (closed.length > 0)
    findings.obstacles.add(`${name}: Docker could not start it again on ${names(closed)}: make the node active there`);
  if (hasHostPort && !hasData && used.length > 0 && allowed.length > used.length && replicasOf(after) !== undefined)
    findings.differences.add(
      asWarning(
        "migrate-difference",
        `${name}: its host ports may move from ${names(used)} to other nodes: add a constraint`,
      ),
    );
}

/**
 * Docker cannot tie a slot to a node, but it gives a new task to the allowed node that has the fewest. Throws
 * InvalidArgument if starting the slots one by one would not put them on these nodes.
 */
export function checkedOrder(service: string, nodeIds: readonly string[]): readonly string[] {
  for (const [at, next] of nodeIds.entries()) {
    const placed = nodeIds.slice(0, at);
    const load = (node: string): number => placed.filter((each) => each === node).length;
    if (placed.some((other) => other !== next && load(other) <= load(next)))
      throw invalid(
        `Docker could not return slot ${at + 1} of ${service} to its volume: give each slot a node of its own`,
      );
  }
  return nodeIds;
}

/** Whether Docker would place a new task of the service on the host. */
export function dockerAllows(service: DockerService["Spec"], host: DockerHost): boolean {
  const { Spec, Status } = host.dockerNode;
  return (
    Spec.Availability === "active" &&
    Status.State === "ready" &&
    allows(readServiceSpec(Fields.of(service)), asInDocker(host))
  );
}

function allows({ task }: NormalizedServiceSpec, node: NormalizedNode): boolean {
  return meetsConstraints(node, task.placement.constraints.map(parseConstraint));
}

function asInDocker({ dockerNode: { Description, ID, Spec, Status }, node }: DockerHost): NormalizedNode {
  const role = Spec.Role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER;
  const { Engine, Hostname = "" } = Description;
  return {
    ...node,
    id: ID,
    spec: { ...node.spec, role, labels: Spec.Labels ?? {} },
    description: { ...node.description, hostname: Hostname, engineLabels: Engine?.Labels ?? {} },
    status: { ...node.status, addr: Status.Addr ?? "" },
  };
}
