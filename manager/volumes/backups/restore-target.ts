// Chooses the node that a volume is restored on, and the services whose home it becomes.

import { SwarmError } from "../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { nodeName } from "../../../proto/model/node-name.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isAvailable } from "../../placement/filters.ts";
import type { ReadTx } from "../../store/tx.ts";
import { copyId, isHome } from "../copies.ts";
import { whyUnsupported } from "../jobs.ts";
import { nodesOf } from "../obstacle.ts";
import { nextTaskOf, usesOf } from "../uses.ts";
import { activeRestoreOf, isLost } from "./restores.ts";
import { currentCopies } from "./source.ts";
import { type VolumeOwner, ownersOf } from "./users.ts";

export interface RestoreTarget {
  readonly node: NormalizedNode;
  readonly services: readonly string[];
  readonly warnings: readonly string[];
}

interface Request {
  readonly name: string;
  /** The user's choice. */
  readonly node: NormalizedNode | undefined;
  readonly isSized: boolean;
}

/** Throws FailedPrecondition. */
export function restoreTargetOf(tx: ReadTx, request: Request): RestoreTarget {
  const { name } = request;
  const copies = currentCopies(tx, name).filter((copy) => copy.hasData || isHome(copy));
  const chosen = copies.length > 1 ? copies.filter(({ nodeId }) => nodeId === request.node?.id) : copies;
  if (chosen.length === 0 && copies.length > 1 && (request.node === undefined || copies.some(isHome)))
    throw new SwarmError(
      "FailedPrecondition",
      `${nodesOf(tx, copies)} each have their own volume ${name}: choose one with --node, or restore to another volume with --as`,
    );
  const apart = copies.filter((copy) => !chosen.includes(copy)).flatMap(({ homeOf }) => homeOf);
  const owners = ownersOf(tx, name).filter(({ service }) => !apart.includes(service.spec.name));
  const names = [...chosen.flatMap(({ homeOf }) => homeOf), ...owners.map(({ service }) => service.spec.name)];
  const beside = nodesOfOtherVolumes(tx, name, owners);
  const [usual = ""] = [...chosen.map(({ nodeId }) => nodeId), ...beside].filter((id) => !isLost(tx, id));
  const node = request.node ?? tx.nodes.get(usual) ?? bestNode(tx, request, owners);
  const unusable = whyUnusable(node, request);
  if (unusable !== undefined) throw new SwarmError("FailedPrecondition", `${unusable}, or choose another with --node`);
  const host = nodeName(node);
  const warnings = [
    ...owners
      .filter(({ service }) => !isAvailable(node) || !meetsPlacement(node, service.spec.task.placement))
      .map(({ service }) => `service ${service.spec.name} cannot run on ${host} now, and will wait for its volume`),
    ...(beside.some((id) => id !== node.id && !isLost(tx, id))
      ? [`the task's other volumes are not on ${host}: move them there with "tsswarm volume move"`]
      : []),
  ];
  return { node, services: [...new Set(names)].sort(), warnings };
}

/** The nodes that have, or are restoring, the other volumes of the same tasks. */
function nodesOfOtherVolumes(tx: ReadTx, name: string, owners: readonly VolumeOwner[]): readonly string[] {
  return owners
    .flatMap(({ service, slot }) => usesOf(service, nextTaskOf(service, slot)))
    .filter((use) => use.name !== name)
    .flatMap(
      (use) =>
        activeRestoreOf(tx, use.name)?.nodeId ??
        tx.volumes
          .byName(use.name)
          .filter(isHome)
          .map(({ nodeId }) => nodeId),
    );
}

function bestNode(tx: ReadTx, request: Request, owners: readonly VolumeOwner[]): NormalizedNode {
  const fit = tx.nodes
    .all()
    .filter(
      (node) => isAvailable(node) && owners.every(({ service }) => meetsPlacement(node, service.spec.task.placement)),
    );
  const drawbacks = (node: NormalizedNode): readonly number[] =>
    [
      whyUnusable(node, request) !== undefined,
      tx.volumes.get(copyId({ name: request.name, nodeId: node.id }))?.hasData === true,
      node.description.diskNearlyFull,
      tx.volumes.byNode(node.id).filter(isHome).length + tx.volumeJobs.byNode(node.id).length,
    ].map(Number);
  const [best] = fit
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .map((node) => ({ node, rank: drawbacks(node) }))
    .sort((a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find((step) => step !== 0) ?? 0);
  if (best !== undefined) return best.node;
  throw new SwarmError(
    "FailedPrecondition",
    `no available node meets the constraints of the services that use volume ${request.name}: add or label one, or choose a node with --node`,
  );
}

function whyUnusable(node: NormalizedNode, { isSized }: Request): string | undefined {
  if (node.status.state !== NodeStatus_State.READY) return `node ${nodeName(node)} is not ready: wait for it`;
  return whyUnsupported(node, "restic") ?? (isSized ? whyUnsupported(node, "btrfs") : undefined);
}
