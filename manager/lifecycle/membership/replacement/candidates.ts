// Chooses the worker to promote, or explains why none qualifies. Pure.

import { shortList, compareText } from "../../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { hasWireGuard } from "../../../../proto/model/network/encryption.ts";
import { isBehindNat } from "../../../../proto/model/network/nat.ts";
import { isLowOnDisk } from "../../../../proto/model/node-health.ts";
import { isDown, nodeName, zoneOf } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { meetsConstraints, parseConstraint } from "../../../../proto/model/service/constraint.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { strandedWarnings } from "../../nodes/stranded.ts";
import { isRouter } from "../../../mechanisms/routing/stored-routes.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { Situation } from "./step.ts";

const REJECTIONS_MAX = 5;
const { MANAGER, WORKER } = NodeRole;

export type Choice =
  | { readonly kind: "node"; readonly node: NormalizedNode }
  | { readonly kind: "none"; readonly problem: string }
  /** A worker has yet to report to this leader. */
  | { readonly kind: "undecided" };

export function chooseCandidate(situation: Situation): Choice {
  const { cluster, members, view } = situation;
  const workers = view.nodes.all().filter((node) => node.spec.role === WORKER && isTrusted(situation, node));
  const managers = members.flatMap(({ nodeId, reachable }) => (reachable ? (view.nodes.get(nodeId) ?? []) : []));
  const inZone = (node: NormalizedNode): number => managers.filter((each) => zoneOf(each) === zoneOf(node)).length;
  const preferences: readonly ((node: NormalizedNode) => number)[] = [
    ({ spec }) => Number(spec.availability !== NodeSpec_Availability.ACTIVE),
    (node) => (zoneOf(node) === undefined ? 1 : inZone(node)),
    // Managers relay the tunnel's traffic for nodes behind NAT, so a node with WireGuard is preferred.
    ({ description }) => Number(!hasWireGuard(description)),
  ];
  workers.sort((a, b) => preferences.map((cost) => cost(a) - cost(b)).find(Boolean) ?? compareText(a.id, b.id));
  const rejections: string[] = [];
  for (const node of workers) {
    if (node.status.state === NodeStatus_State.UNKNOWN) return { kind: "undecided" };
    const rejection = whyUnfit(situation, node) ?? whyNeededAsWorker(situation, node);
    if (rejection === undefined) return { kind: "node", node };
    rejections.push(`${nodeName(node)} ${rejection}`);
  }
  const problem =
    workers.length === 0
      ? `no worker meets ${cluster.spec.managers?.constraints.join(" and ")}: label one with \`tsswarm node update --label-add\``
      : `no worker qualifies (${shortList(rejections, REJECTIONS_MAX)}): add one, or run \`tsswarm node promote\``;
  return { kind: "none", problem };
}

export function isTrusted({ cluster: { spec } }: Situation, node: NormalizedNode): boolean {
  return spec.managers !== undefined && meetsConstraints(node, spec.managers.constraints.map(parseConstraint));
}

export function withRole(node: NormalizedNode, role: NodeRole): NormalizedNode {
  return { ...node, role, spec: { ...node.spec, role } };
}

function whyUnfit({ members, status, view, wasDownRecently }: Situation, node: NormalizedNode): string | undefined {
  const { engineVersion, shuttingDown } = node.description;
  const version = view.nodes.get(members.find(({ isSelf }) => isSelf)?.nodeId ?? "")?.description.engineVersion;
  if (isDown(node)) return "is down";
  if (shuttingDown) return "is shutting down";
  if (node.heldRootDigest !== undefined && !status.eligibleNodeIds.includes(node.id)) return "was demoted";
  if (wasDownRecently(node.id)) return "was down recently";
  if (engineVersion !== version) return "does not run the leader's version";
  if (isLowOnDisk(node)) return "is low on disk space";
  return isBehindNat(node) ? "is behind NAT" : undefined;
}

function whyNeededAsWorker({ cluster, now, view }: Situation, node: NormalizedNode): string | undefined {
  const promoted = withRole(node, MANAGER);
  const tasks = view.tasks.byNode(node.id).filter(({ status }) => !isTerminal(status.state));
  // A volume's replica is of no use on a node where its service cannot run.
  const copies = view.volumes.byNode(node.id).flatMap(({ name }) => view.volumes.byName(name));
  const excluded = [
    ...tasks.flatMap(({ serviceId }) => view.services.get(serviceId) ?? []),
    ...copies.flatMap(({ homeOf }) => homeOf).flatMap((name) => liveServiceNamed(view, name) ?? []),
  ].find(({ spec: { task } }) => meetsPlacement(node, task.placement) && !meetsPlacement(promoted, task.placement));
  if (excluded !== undefined) return `has a task or volume of the worker-only service ${excluded.spec.name}`;
  const routers = cluster.spec.router?.constraints ?? [];
  if (isRouter(node, routers) && !isRouter(promoted, routers)) return "would stop serving routes";
  const isStranding = strandedWarnings(view, new Map([[node.id, promoted]]), now).length > 0;
  return isStranding ? "is the last node for a worker-only service" : undefined;
}
