// Checks and chooses the target of a move, with the scheduler's rules.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isUpdateHeld } from "../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { canBeRetired, lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { isBeforeCommit, isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { chooseAmong } from "../../placement/choose.ts";
import { LoadBook } from "../../placement/load-book.ts";
import { NodeLoad } from "../../placement/node-load.ts";
import { placementRequestOf } from "../../placement/request.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId, copyOn, isHome } from "../copies.ts";
import { blockedNodes } from "../epochs/filter.ts";
import { wasUndone } from "../epochs/undo.ts";
import { whyUnsupported } from "../jobs.ts";
import { nodesOf } from "../obstacle.ts";
import { ruleOf, whyExcluded, whyUnavailable } from "../placement/rule.ts";
import { whyNoRoom } from "../placement/slots.ts";
import { requirementsOf, satisfies } from "../requirements.ts";
import { nextTaskOf } from "../uses.ts";
import { type MoveGroup, desiredTasksOf, groupsOn } from "./group.ts";
import { engineOf } from "./source.ts";

const REASONS_MAX = 3;

/** Returns undefined if the node can take the volumes and their tasks, beside `tasks`. */
export function whyUnfit(
  tx: ReadTx,
  group: MoveGroup,
  stored: NormalizedNode,
  tasks: readonly NormalizedTask[] = tx.tasks.byNode(stored.id),
): string | undefined {
  const node = presumedUp(stored);
  const reasons = group.volumes.map((name) => {
    const engine = engineOf(copyOn(tx, group.source, name));
    return whyUnsupported(node, engine) ?? whyConflicting(tx, group, { name, node });
  });
  const others = tasks.filter((task) => !(isPlaceholder(task) && mountsAny(task, group.volumes)));
  return (
    whyUnavailable(node) ??
    reasons.find((reason) => reason !== undefined) ??
    whyUnplaceable(tx, group, node) ??
    whyNoRoom(tx, new NodeLoad(node, others), moversOf(tx, group, node))
  );
}

/** Returns the best target, or why there is none. */
export function chooseTarget(
  tx: ReadTx,
  group: MoveGroup,
  { book, now, tried }: { readonly book: LoadBook; readonly now: UnixMs; readonly tried: readonly string[] },
): NormalizedNode | string {
  const reasons: string[] = [];
  let fit = [...book.byTasks()].filter((load) => {
    const { node } = load;
    if (node.id === group.source.id || tried.includes(node.id)) return false;
    const reason = whyUnfit(tx, group, node, load.all());
    if (reason !== undefined) reasons.push(reason);
    return reason === undefined;
  });
  const hasReplica = ({ node }: NodeLoad): boolean =>
    group.volumes.some((name) => copyOn(tx, node, name).disk?.state === VolumeDisk_State.REPLICA);
  const preferences: readonly ((load: NodeLoad) => boolean)[] = [
    ({ node }) => node.status.state === NodeStatus_State.READY,
    hasReplica,
    ({ node }) => !node.description.diskNearlyFull,
  ];
  for (const prefers of preferences) if (fit.some(prefers)) fit = fit.filter(prefers);
  const [first] = fit;
  if (first === undefined)
    return reasons.length === 0
      ? "there is no other node: add one"
      : `no node can take it: ${shortList(reasons.sort(), REASONS_MAX)}`;
  const [task] = moversOf(tx, group, first.node);
  if (task === undefined) return first.node;
  return (chooseAmong(fit, { book, request: placementRequestOf(tx, task), now }) ?? first).node;
}

/** The nodes' load as it will be when the moves in progress are done. */
export function bookAfterMoves(tx: ReadTx): LoadBook {
  const book = LoadBook.of(tx);
  for (const move of tx.volumeMoves.all().filter(isBeforeCommit)) {
    const [source, target] = [tx.nodes.get(move.sourceNodeId), tx.nodes.get(move.targetNodeId)];
    if (source === undefined || target === undefined) continue;
    for (const task of tx.tasks.byNode(target.id)) if (isPlaceholder(task)) book.drop(task);
    for (const task of moversOf(tx, groupsOn(tx, source)(move.volumes), target)) book.put(task);
  }
  return book;
}

/** The group's tasks as they would be on the node. */
export function moversOf(tx: ReadTx, { members }: MoveGroup, node: NormalizedNode): readonly NormalizedTask[] {
  return members.flatMap((member) => {
    const task = desiredTasksOf(tx, member).at(-1);
    if (task === undefined) return [];
    const latest = member.service.spec.task;
    const spec = isUpdateHeld(member.service.updateStatus) ? { ...task.spec, placement: latest.placement } : latest;
    const status = { ...task.status, state: TaskState.ASSIGNED };
    return [{ ...task, spec, nodeId: node.id, desiredState: TaskState.RUNNING, status }];
  });
}

/** A node that has yet to report to a new leader is presumed to be up. */
export function presumedUp(node: NormalizedNode): NormalizedNode {
  const isSilent = node.status.state === NodeStatus_State.UNKNOWN;
  return isSilent ? { ...node, status: { ...node.status, state: NodeStatus_State.READY } } : node;
}

function whyConflicting(
  tx: ReadTx,
  { source }: MoveGroup,
  { name, node }: { readonly name: string; readonly node: NormalizedNode },
): string | undefined {
  const there = tx.volumes.get(copyId({ name, nodeId: node.id }));
  if (there === undefined || !(there.hasData || there.shared || isOnHost(there) || isHome(there))) return undefined;
  const own = copyOn(tx, source, name);
  const remedy = `remove it there with "tsswarm volume rm --local ${name}" if it is not needed`;
  const isOutdated = !isHome(there) && (!canBeRetired(there) || isLeftByMove(tx, there));
  if (!isOutdated || (there.retirement ?? there.disk)?.lineage !== lineageOf(own))
    return `node ${nodeName(node)} already has another volume ${name}: ${remedy}`;
  // A volume with a size keeps such changes in a snapshot.
  if (there.disk?.diverged !== true || engineOf(own) === "btrfs") return undefined;
  return `volume ${name} on ${nodeName(node)} may have changes that the current copy lacks: ${remedy}`;
}

/** Whether it is the source of a move or the target of an undone one, and its node has yet to retire it. */
export function isLeftByMove(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  return copy.reported && canBeRetired(copy) && (copy.retirement?.diverged === false || wasUndone(tx, copy));
}

function whyUnplaceable(tx: ReadTx, group: MoveGroup, node: NormalizedNode): string | undefined {
  for (const name of group.volumes) {
    const copy = copyOn(tx, group.source, name);
    const rule = ruleOf(tx, copy);
    // A job that filled the volume and has finished must not keep it from its first service.
    const isFirstHome = !isHome(copy) && rule.users.length > 0;
    const members = group.members.filter((member) => !isFirstHome || desiredTasksOf(tx, member).length > 0);
    const excluded = whyExcluded(tx, { ...rule, users: [...rule.users, ...members] }, node);
    if (excluded !== undefined) return excluded;
  }
  for (const { service, slot } of group.members) {
    const { name } = service.spec;
    const other = requirementsOf(tx, service, nextTaskOf(service, slot)).find(
      (each) => !group.volumes.includes(each.name) && !satisfies([each], node.id),
    );
    if (other !== undefined)
      return `service ${name} also needs volume ${other.name}, which is on ${nodesOf(tx, other.copies)} and not on ${nodeName(node)}`;
    // A volume that the service has on every node does not move, so its task needs the target's own copy.
    const blocked = blockedNodes(tx, nextTaskOf(service, slot), group.volumes).get(node.id);
    if (blocked?.isLasting === true) return `service ${name} cannot start on ${nodeName(node)}: ${blocked.reason}`;
  }
  return undefined;
}
