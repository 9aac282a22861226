// The scheduler's filter for tasks with data. It accepts the nodes that have the data or, with policy `empty`, the best
// of the others. It accepts none while an earlier task may still write.

import { followedNames } from "../../../proto/model/service/placement.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { isJob, maxConcurrentOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPausing, isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { Obstacle } from "../../../proto/model/volume/wait.ts";
import { type Filter, acceptsAll } from "../placement/filters.ts";
import { hasSingleCopy, isPerSlot } from "../../../proto/model/volume/storage.ts";
import { dataTitle, isHostPath } from "../../../proto/model/volume/host-path.ts";
import type { LoadBook } from "../placement/load-book.ts";
import type { NodeLoad } from "../placement/node-load.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { awaitedVolumeRestore } from "./backups/restores.ts";
import { copyId, hostOf } from "./copies.ts";
import { awaitedReports } from "./epochs/conflicts.ts";
import { blockedNodes, blockedRequirement } from "./epochs/filter.ts";
import { mayBeNewest } from "./epochs/unconfirmed.ts";
import { unreachedVolume } from "./global-external.ts";
import { linkedSlots, upcomingServices } from "./links/group.ts";
import { narrowed, nodeIdsOf, onOneOf, towards } from "./links/preferences.ts";
import { claimsRoom, withRoom } from "./links/room.ts";
import { hasOneSlot } from "./placement/slots.ts";
import { awaitedConversion } from "./conversion/requests.ts";
import { moveAwaitedBy, moveHolding, waitingForMove } from "./moves/tasks.ts";
import { cannotTake, nodesOf, obstacleFor, obstacleOf, waitsForVolumes } from "./obstacle.ts";
import { awaitedData, firstChoices } from "./per-node.ts";
import { choices } from "./remedies/options.ts";
import { adviceText, removal } from "./remedies/remedies.ts";
import { type Requirement, requirementsOf, satisfies } from "./requirements.ts";
import { type VolumeUse, usesOf } from "./uses.ts";
import { earlierWriters, waitingFor } from "./writers.ts";
import { awaitedRecovery } from "./recovery/gate.ts";
import { pathHomesOf } from "./host-paths/requirements.ts";

export interface VolumeFilter extends Filter {
  /**
   * Returns the reason if the task's data is why it has no node. This replaces the usual "no suitable node" message.
   */
  readonly obstacle: () => Obstacle | undefined;
  /** It accepts each node for one task only. Further tasks of the group need a new filter. */
  readonly isPartial?: boolean;
  /** The next task of the group needs a new filter, because it depends on where this one goes. */
  readonly isForOneTask?: boolean;
}

interface FilterContext {
  readonly tx: ReadTx;
  readonly book: LoadBook;
  readonly service: NormalizedService;
  readonly task: NormalizedTask;
  /** All the other filters of the task. */
  readonly filters: readonly Filter[];
}

/** Returns undefined if the task's data does not restrict its placement. */
export function volumeFilter(requested: Omit<FilterContext, "service">): VolumeFilter | undefined {
  const { tx, task } = requested;
  const service = tx.services.get(task.serviceId);
  if (service === undefined) return undefined;
  if (task.spec.container.mounts.length === 0) return withoutData({ ...requested, service });
  const recovering = awaitedRecovery(tx, task);
  if (recovering !== undefined) return nowhere(recovering);
  const converting = awaitedConversion(tx, service, task);
  if (converting !== undefined) return nowhere({ reason: converting });
  const move = moveAwaitedBy(tx, service, task);
  if (isPlaceholder(task)) return only(({ node }) => node.id === move?.targetNodeId);
  const holding = moveHolding(tx, task);
  if (holding !== undefined) return nowhere({ reason: waitingForMove(holding) });
  // Until the move stops the tasks, they may still start on the source.
  if (move !== undefined && (isPausing(move) || obstacleFor(tx, service, task) !== undefined))
    return nowhere({ reason: waitingForMove(move) });
  // A task with desired state READY can be prepared meanwhile. One with RUNNING would start as soon as it has a node.
  const writer = earlierWriters(tx, service, task).find(
    ({ lostMount }) => lostMount !== undefined || task.desiredState !== TaskState.READY,
  );
  if (writer !== undefined) return nowhere(waitingFor(writer));
  const restoring = awaitedVolumeRestore(tx, task);
  if (restoring !== undefined) return nowhere({ reason: restoring });
  const unreached = unreachedVolume(tx, service, task);
  if (unreached !== undefined) return nowhere(unreached);
  const unreported = awaitedReports(tx);
  if (unreported !== undefined && (usesOf(service, task).length > 0 || awaitedData(tx, service, task).length > 0))
    return nowhere({ reason: unreported });
  const unsure = usesOf(service, task).find(({ name }) =>
    tx.volumes.byName(name).some((copy) => mayBeNewest(tx, copy)),
  );
  if (unsure !== undefined)
    return nowhere({
      reason: `the restore must finish first, because ${dataTitle(unsure.name)} may have a newer copy`,
    });
  const blocked = blockedNodes(tx, task);
  if (blocked.size === 0) return byData({ ...requested, service });
  const reason = blockedRequirement(tx, awaitedData(tx, service, task));
  return reason === undefined ? avoiding({ ...requested, service }, blocked) : nowhere(reason);
}

/** Like `byData`, but never accepts the nodes in `blocked`, which maps their IDs to the reason. */
function avoiding(question: FilterContext, blocked: ReadonlyMap<string, Obstacle>): VolumeFilter {
  const { book, filters } = question;
  const unblocked: Filter = {
    accepts: ({ node }) => !blocked.has(node.id),
    reason: () => "",
    refusals: ({ node }) =>
      [blocked.get(node.id)?.reason ?? []]
        .flat()
        .map((message) => ({ message, remedy: "use another node or volume name" })),
  };
  const rest = byData({ ...question, filters: [...filters, unblocked] }) ?? only(() => true);
  const otherwiseFit = (): NodeLoad | undefined => [...book.all()].find((load) => acceptsAll(filters, load));
  return {
    ...rest,
    accepts: (load) => unblocked.accepts(load) && rest.accepts(load),
    refusals: (load) => (unblocked.accepts(load) ? rest : unblocked).refusals(load),
    obstacle: () => rest.obstacle() ?? blocked.get(otherwiseFit()?.node.id ?? ""),
  };
}

function byData(question: FilterContext): VolumeFilter | undefined {
  const { tx, service, task } = question;
  const uses = usesOf(service, task);
  if (uses.length === 0) return dataFirst(question) ?? withoutData(question);
  const requirements = requirementsOf(tx, service, task);
  if (waitsForVolumes(tx, service)) {
    const ambiguous = requirements.some(({ isAmbiguous }) => isAmbiguous);
    if (ambiguous) return nowhere({ reason: obstacleOf(tx, service, requirements) ?? "", isLasting: true });
    return onlyWithData(question, { uses, requirements });
  }
  const isBound = requirements.length > 0 && isWorthWaiting(question, requirements);
  return isBound ? onlyWithData(question, { uses: [], requirements }) : preferred(question, uses, () => true);
}

/** The filter for replicas that have a copy on each node. It fills the nodes that already have data first. */
function dataFirst(question: FilterContext): VolumeFilter | undefined {
  const { tx, book, service, task, filters } = question;
  const requirements = awaitedData(tx, service, task);
  // A predecessor that is stopping may still hold the port or the reservation.
  const stopping = tx.tasks
    .bySlot(task)
    .find((each) => !wantsToRun(each.desiredState) && !isTerminal(each.status.state));
  const fits = (nodeId: string): boolean => {
    const load = book.get(nodeId);
    if (load === undefined || load.isFaulty(service.id, task.meta.createdAtMs)) return false;
    return satisfies(requirements, nodeId) && acceptsAll(filters, load);
  };
  const ids = book.without(task.desiredState === TaskState.READY ? stopping : undefined, () =>
    firstChoices(tx, question, fits),
  );
  if (ids.length === 0 && requirements.length === 0) return undefined;
  const rest = ids.length === 0 ? onlyWithData(question, { uses: [], requirements }) : only(() => true);
  const nodeIds = ids.length === 0 ? requirements.flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId)) : ids;
  const counts = new Map(nodeIds.map((id) => [id, book.get(id)?.tasksOf(service.id)]));
  const accepts = (load: NodeLoad): boolean =>
    counts.get(load.node.id) === load.tasksOf(service.id) && rest.accepts(load);
  return { ...rest, accepts, isPartial: true };
}

function nowhere(obstacle: Obstacle): VolumeFilter {
  return {
    accepts: () => false,
    reason: () => obstacle.reason,
    refusals: () => [{ message: obstacle.reason, remedy: "" }],
    obstacle: () => obstacle,
  };
}

/** Accepts nodes that have all required copies and no stale copy of the other `uses`. */
function onlyWithData(
  question: FilterContext,
  { uses, requirements }: { readonly uses: readonly VolumeUse[]; readonly requirements: readonly Requirement[] },
): VolumeFilter {
  const { tx, book, service, filters } = question;
  const rejectionOf = ({ node }: NodeLoad): string | undefined => {
    const unmet = requirements.find((each) => !satisfies([each], node.id));
    if (unmet !== undefined) return `${dataTitle(unmet.name)} has its data on ${nodesOf(tx, unmet.copies)}`;
    const stale = staleCopyOn(tx, uses, node.id);
    if (stale === undefined) return undefined;
    return `${dataTitle(stale.name)} on ${nodeName(node)} is a stale copy: ${adviceText([...choices(tx, [stale]), removal(tx, stale)])}`;
  };
  const isRight = (load: NodeLoad): boolean =>
    satisfies(requirements, load.node.id) && staleCopyOn(tx, uses, load.node.id) === undefined;
  const hasChoice = uses.length > 0 && requirements.every(({ copies }) => copies.length > 1);
  const explain = (): string | undefined => {
    const [copy] = requirements[0]?.copies ?? [];
    const home = copy === undefined ? undefined : book.get(copy.nodeId);
    const [rejection] = home === undefined ? [] : filters.flatMap((filter) => filter.refusals(home));
    const durable = obstacleOf(tx, service, requirements);
    if (durable !== undefined) return durable;
    if (copy !== undefined && rejection !== undefined)
      return `${dataTitle(copy.name)} is on ${hostOf(tx, copy)}, ${cannotTake(rejection)}`;
    const otherwiseFit = home ?? [...book.all()].find((load) => acceptsAll(filters, load));
    return otherwiseFit === undefined ? undefined : rejectionOf(otherwiseFit);
  };
  return {
    ...((hasChoice ? preferred(question, uses, isRight) : undefined) ?? only(isRight)),
    refusals: (load) =>
      [rejectionOf(load) ?? []].flat().map((message) => ({ message, remedy: "use the node that has the data" })),
    obstacle: () => {
      const reason = explain();
      return reason === undefined ? undefined : { reason, isLasting: true };
    },
  };
}

/** With policy `empty`, whether a node with the data accepts the task now or is about to. */
function isWorthWaiting(
  { tx, book, service, task, filters }: FilterContext,
  requirements: readonly Requirement[],
): boolean {
  const homes = (requirements[0]?.copies ?? []).flatMap(({ nodeId }) =>
    satisfies(requirements, nodeId) ? (book.get(nodeId) ?? []) : [],
  );
  return homes.some((load) => {
    const { node } = load;
    if (acceptsAll(filters, load) || node.status.state === NodeStatus_State.UNKNOWN) return true;
    // The policy applies only once the node is down, which a quick reboot may avoid.
    if (node.description.shuttingDown && node.status.state === NodeStatus_State.READY) return true;
    const there = requirements.map((each) => ({
      ...each,
      isAmbiguous: false,
      copies: each.copies.filter(({ nodeId }) => nodeId === node.id),
    }));
    if (obstacleOf(tx, service, there) !== undefined) return false;
    // The slot's own task, or one that is stopping, holds the port or the reservation.
    return tx.tasks
      .byNode(node.id)
      .some(
        (other) => !isTerminal(other.status.state) && (!wantsToRun(other.desiredState) || other.id === task.replaces),
      );
  });
}

/** Chooses the best of the allowed nodes for the task and those linked to it. */
function preferred(
  question: FilterContext,
  uses: readonly VolumeUse[],
  isAllowed: (load: NodeLoad) => boolean,
): VolumeFilter | undefined {
  const { tx, book, service, task, filters } = question;
  const upcoming = upcomingServices(tx, service);
  const own = { service, slot: hasOneSlot(service) && !task.spec.container.mounts.some(isPerSlot) ? 1 : task.slot };
  const others = linkedSlots(tx, own, upcoming).slice(1);
  const room = others.length > 0 || claimsRoom(service) ? withRoom(tx, task, { others, upcoming }) : [];
  // A parallel job that shares nothing uses every node.
  const isFree = uses.length === 0 || ((maxConcurrentOf(service.spec) ?? 1) > 1 && !hasSingleCopy(service.spec));
  if (isFree && others.length + room.length === 0) return undefined;
  // An empty volume may have been created for the task on purpose, or left behind by a rejected task.
  const tried = new Set(tx.tasks.bySlot(task).map(({ nodeId }) => nodeId));
  const copies = uses.flatMap(({ isOwner, name }) =>
    tx.volumes.byName(name).filter(({ nodeId, shared }) => (isOwner ? !tried.has(nodeId) : !shared)),
  );
  // A job has no home, and a new run removes the tasks that show where the last one ran. So that every run finds the
  // same data, it prefers the oldest copy that has data.
  const ofJob = (isJob(service.spec) && !isFree ? copies.filter(({ shared }) => !shared) : []).toSorted(
    (a, b) => Number(b.hasData) - Number(a.hasData) || a.meta.createdAtMs - b.meta.createdAtMs,
  );
  // A node where the service fails repeatedly is avoided, unless it has the task's data.
  const isSound = (load: NodeLoad): boolean => !load.isFaulty(service.id, task.meta.createdAtMs);
  const loads = [...book.all()].filter((load) => isAllowed(load) && acceptsAll(filters, load));
  const hasPath = uses.some(({ isOwner, name }) => isOwner && isHostPath(name));
  const best = new Set(
    narrowed(loads, [
      ({ node }) => staleCopyOn(tx, uses, node.id) === undefined,
      (load) => uses.length > 0 || isSound(load),
      ...towards(tx, others),
      onOneOf(isJob(service.spec) && !isFree ? nodeIdsOf(tx, own) : []),
      ...room,
      (load) => isSound(load) || copies.some(({ hasData, nodeId }) => hasData && nodeId === load.node.id),
      ...ofJob.map(({ nodeId }) => onOneOf([nodeId])),
      // If the mount's host path changed because its directory was renamed, the data is on the node of the old path.
      onOneOf(hasPath && hasOneSlot(service) ? pathHomesOf(tx, service).map(({ nodeId }) => nodeId) : []),
      onOneOf(copies.map(({ nodeId }) => nodeId)),
    ]),
  );
  return { ...only((load) => best.has(load)), isForOneTask: true };
}

/** A task without volumes may still have followers, or take the room that a later service needs beside its volume. */
function withoutData(question: FilterContext): VolumeFilter | undefined {
  const { tx, service, task } = question;
  const { name } = service.spec;
  const mayMatter =
    followedNames(name, service.spec.task.placement).length +
      tx.services.byFollowed(name).length +
      tx.deploymentSteps.byFollowed(name).length >
      0 || claimsRoom(service);
  return mayMatter && task.slot !== 0 ? preferred(question, [], () => true) : undefined;
}

function only(accepts: (load: NodeLoad) => boolean): VolumeFilter {
  return { accepts, reason: () => "", refusals: () => [], obstacle: () => undefined };
}

function staleCopyOn(tx: ReadTx, uses: readonly VolumeUse[], nodeId: string): NormalizedVolumeCopy | undefined {
  return uses
    .map(({ name }) => tx.volumes.get(copyId({ name, nodeId })))
    .find((copy) => copy !== undefined && copy.stale && copy.hasData);
}
