// Chooses the node that a volume is restored on, and the services whose home it becomes.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { LimitKind } from "../../../../proto/base/limit-kinds.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { RestoreSource } from "../../../../proto/gen/volume-jobs.ts";
import type { NodeNeeds } from "../../../../proto/gen/volumes.ts";
import { RESTORE_SOURCES } from "../../../../proto/model/features.ts";
import { firstReleaseOfLevel, levelOfVersion } from "../../../../proto/model/levels.ts";
import { isLowOnDisk } from "../../../../proto/model/node-health.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { chooseAmong } from "../../placement/choose.ts";
import { rejectedByLimit, unenforcedOn } from "../../placement/limits.ts";
import type { LoadBook } from "../../placement/load-book.ts";
import type { NodeLoad } from "../../placement/node-load.ts";
import { placementRequestOf } from "../../placement/request.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyOn, isHome } from "../copies.ts";
import { whyUnsupported } from "../jobs.ts";
import { nodesOf } from "../obstacle.ts";
import { type DataRule, lastingNeeds, needsOf, ruleOf, unmetNeed, whyUnfitNow } from "../placement/rule.ts";
import { needsTask, plannedTask, whyNoRoom } from "../placement/slots.ts";
import { linkedSlots } from "../links/group.ts";
import { narrowed, onOneOf } from "../links/preferences.ts";
import { bookAfterRestores, nodesOfVolumes, withSharers } from "./restore-load.ts";
import { isLost } from "./restores.ts";
import { currentCopies } from "./source.ts";
import { ownersOf } from "./users.ts";

const REASONS_MAX = 3;

export interface RestoreTarget {
  readonly kind: "node";
  readonly node: NormalizedNode;
  readonly services: readonly string[];
  /** What the restored copy remembers. */
  readonly needs: readonly NodeNeeds[];
  readonly warnings: readonly WarningText[];
}

/** "waiting": no node fits yet. "ambiguous": a user must choose the node. */
export type RestorePlacement = RestoreTarget | { readonly kind: "ambiguous" | "waiting"; readonly reason: string };

export interface RestoreRequest {
  /** The volume that is written. */
  readonly name: string;
  /** The volume that was backed up. Its placement applies unless a service needs a home for `name`. */
  readonly source?: string;
  /** The user's choice. */
  readonly node: NormalizedNode | undefined;
  readonly isSized: boolean;
  /** False unless the source is a backup. */
  readonly needsRestic?: boolean;
  /** The source, if it is on a node. */
  readonly from?: RestoreSource | undefined;
  /** Those of the deployer who requests it. */
  readonly limits?: NodeNeeds | readonly NodeNeeds[] | undefined;
  /** The node's release must have this format level. */
  readonly level?: number;
  /** The resource limits of a restore test's command. */
  readonly enforced?: readonly LimitKind[] | undefined;
}

/** Like `placeRestore`, but throws FailedPrecondition. */
export function restoreTargetOf(tx: ReadTx, request: RestoreRequest): RestoreTarget {
  const placement = placeRestore(tx, request);
  if (placement.kind !== "node") throw preconditionError(placement.reason);
  return placement;
}

/** Counts the restores in progress, so store each before placing the next. */
export function placeRestore(tx: ReadTx, request: RestoreRequest): RestorePlacement {
  const { name } = request;
  const copies = currentCopies(tx, name).filter((copy) => copy.hasData || isHome(copy));
  const chosen = copies.length > 1 ? copies.filter(({ nodeId }) => nodeId === request.node?.id) : copies;
  if (chosen.length === 0 && copies.length > 1 && (request.node === undefined || copies.some(isHome))) {
    const reason = `${nodesOf(tx, copies)} each have their own volume ${name}: choose one with --node, or restore to another volume with --as`;
    return { kind: "ambiguous", reason };
  }
  const apart = copies.filter((copy) => !chosen.includes(copy)).flatMap(({ homeOf }) => homeOf);
  const owners = ownersOf(tx, name).filter(({ service }) => !apart.includes(service.spec.name));
  const inherited = [...(owners.length > 0 ? [] : inheritedNeeds(tx, request)), ...[request.limits ?? []].flat()];
  const rule = { name, users: withSharers(tx, name, owners), inherited };
  const beside = rule.users.flatMap((user) => nodesOfVolumes(tx, user, name));
  const current = chosen.map(({ nodeId }) => nodeId).filter((id) => !isLost(tx, id));
  const only = request.node === undefined ? (current.length > 0 ? current : beside) : [request.node.id];
  const book = bookAfterRestores(tx, rule.users);
  const loads = [...book.all()].filter(({ node }) => (only.length > 0 ? only.includes(node.id) : !isLost(tx, node.id)));
  // Restoring a volume's own backup on the node that has the volume puts no data in a new place, so the placement rule
  // is not checked there. Neither does a restore from a node's trash.
  const isOwn = (request.source ?? name) === name;
  const exempt = request.from?.data?.$case === "trashEntryId" ? [request.from.nodeId] : isOwn ? current : [];
  const reasons = loads.map(
    (load) =>
      whyUnusable(load.node, request) ??
      whyCannotRead(tx, load.node, request) ??
      (exempt.includes(load.node.id) ? "" : whyUnfitNow(tx, rule, load)) ??
      "",
  );
  const fit = loads.filter((_, index) => reasons[index] === "");
  const best = bestOf(tx, rule, { book, fit, sourceNodeId: request.from?.nodeId });
  if (best === undefined) {
    const why = shortList(reasons.sort(), REASONS_MAX) || "every node is down";
    return { kind: "waiting", reason: only.length > 0 ? why : `no node can take volume ${name}: ${why}` };
  }
  const { node } = best;
  const unfit = owners.length === 0 ? undefined : whyUnfitNow(tx, { ...rule, inherited: [] }, best);
  const warnings = [
    ...(unfit === undefined
      ? []
      : [asWarning("tasks-wait", `the tasks of volume ${name} will wait, because ${unfit}`)]),
    ...(beside.some((id) => id !== node.id)
      ? [
          asWarning(
            "tasks-wait",
            `the task's other volumes are not on ${nodeName(node)}: move them there with "tsswarm volume move"`,
          ),
        ]
      : []),
  ];
  const names = [...chosen.flatMap(({ homeOf }) => homeOf), ...owners.map(({ service }) => service.spec.name)];
  const needs = new Map(lastingNeeds(tx, { ...rule, users: owners }).map((each) => [each.service, each]));
  return { kind: "node", node, services: [...new Set(names)].sort(), needs: [...needs.values()], warnings };
}

/** Services that are kept apart each have their own volume of that name. The requested node selects one of them. */
function inheritedNeeds(tx: ReadTx, { name, node, source = name }: RestoreRequest): readonly NodeNeeds[] {
  const current = currentCopies(tx, source).filter((copy) => copy.hasData || isHome(copy));
  const copies: readonly NormalizedVolumeCopy[] = current.length > 0 ? current : tx.volumes.byName(source);
  if (copies.length === 0) return ownersOf(tx, source).map(({ service }) => needsOf(tx, service));
  const selected = current.filter(({ nodeId }) => nodeId === node?.id);
  return (selected.length > 0 ? selected : copies).flatMap((copy) => lastingNeeds(tx, ruleOf(tx, copy)));
}

/** The node that the scheduler would give the task or, without a task, the one with the fewest volumes. */
function bestOf(
  tx: ReadTx,
  { name, users }: DataRule,
  { book, fit, sourceNodeId }: Readonly<{ book: LoadBook; fit: readonly NodeLoad[]; sourceNodeId: string | undefined }>,
): NodeLoad | undefined {
  const linked = users.slice(0, 1).flatMap((user) => linkedSlots(tx, user));
  const tasks = users.map((user) => plannedTask(user, ""));
  const preferences: readonly ((load: NodeLoad) => boolean)[] = [
    onOneOf(linked.flatMap((other) => nodesOfVolumes(tx, other, name))),
    (load) => whyNoRoom(tx, load, tasks) === undefined,
    ({ node }) => linked.every(({ service }) => unmetNeed(needsOf(tx, service), node) === undefined),
    ({ node }) => node.id === sourceNodeId || !copyOn(tx, node, name).hasData,
    ({ node }) => !isLowOnDisk(node),
    ({ node }) => node.id === sourceNodeId,
  ];
  const best = narrowed(fit, preferences);
  const user = users.find((each) => needsTask(tx, each));
  if (user !== undefined)
    return chooseAmong(best, { book, request: placementRequestOf(tx, plannedTask(user, "")), now: Infinity });
  const countOn = ({ node: { id } }: NodeLoad): number =>
    tx.volumes.byNode(id).filter(isHome).length + tx.volumeJobs.byNode(id).length;
  return best.toSorted((a, b) => countOn(a) - countOn(b) || (a.node.id < b.node.id ? -1 : 1))[0];
}

function whyUnusable(
  node: NormalizedNode,
  { enforced = [], isSized, level = 0, needsRestic = true }: RestoreRequest,
): string | undefined {
  if (node.status.state !== NodeStatus_State.READY) return `node ${nodeName(node)} is not ready: wait for it`;
  if (levelOfVersion(node.description.engineVersion) < level) return `node ${nodeName(node)} is too old: upgrade it`;
  const [unfit] = unenforcedOn(node, enforced).map((kind) => rejectedByLimit(node, kind));
  if (unfit !== undefined) return `node ${nodeName(node)} cannot run the command (${unfit.message}): ${unfit.remedy}`;
  return (
    whyUnsupported(node, needsRestic ? "restic" : undefined) ?? (isSized ? whyUnsupported(node, "btrfs") : undefined)
  );
}

/** A snapshot is copied with rsync, unless it is restored in its own volume. */
function whyCannotRead(tx: ReadTx, node: NormalizedNode, { from, name }: RestoreRequest): string | undefined {
  if (from === undefined) return undefined;
  const { data, nodeId } = from;
  const isCopied = data?.$case === "snapshot" && (nodeId !== node.id || data.value.volume !== name);
  return [node, tx.nodes.get(nodeId) ?? node].flatMap((each) =>
    levelOfVersion(each.description.engineVersion) < RESTORE_SOURCES.level
      ? `node ${nodeName(each)} needs tsswarm ${firstReleaseOfLevel(RESTORE_SOURCES.level)} for this restore: upgrade it`
      : (whyUnsupported(each, isCopied ? "rsync" : undefined) ?? []),
  )[0];
}
