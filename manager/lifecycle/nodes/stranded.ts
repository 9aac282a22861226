// Warns about the services whose next tasks could start nowhere after a change to nodes. Writes nothing.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, scheduleOf } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { choosePlacement } from "../../mechanisms/placement/choose.ts";
import { filtersFor } from "../../mechanisms/placement/filters.ts";
import { LoadBook } from "../../mechanisms/placement/load-book.ts";
import { placementRequestOf } from "../../mechanisms/placement/request.ts";
import { verdictsOf } from "../../mechanisms/placement/verdicts.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { awaitedData } from "../../mechanisms/volumes/per-node.ts";
import { plannedTask } from "../../mechanisms/volumes/placement/slots.ts";
import { unavailableWarnings } from "../../mechanisms/volumes/warnings.ts";
import { compareText } from "../../../proto/base/text.ts";

const WARNINGS_MAX = 200;
const { ACTIVE, DRAIN } = NodeSpec_Availability;

/** The nodes as they would be, keyed by ID. A removed one is undefined. */
export type NodeChanges = ReadonlyMap<string, NormalizedNode | undefined>;

export function strandedWarnings(view: ReadTx, changes: NodeChanges, now: UnixMs): readonly WarningText[] {
  const [before, after] = [withNodes(view, new Map()), withNodes(view, changes)];
  const warnings: WarningText[] = [];
  let book: LoadBook | undefined;
  for (const service of view.services.all().toSorted(inPlacementOrder)) {
    if (warnings.length >= WARNINGS_MAX)
      return [...warnings, asWarning("list-truncated", 'more services may be affected: see "tsswarm service ls"')];
    const lost = [...changes.keys()].filter((id) => rankOf(after, service, id) < rankOf(before, service, id));
    if (service.pendingDelete || lost.length === 0) continue;
    const found = displacedTasks(after, service, lost).flatMap((task) => {
      const dataNodeIds = awaitedData(before, service, task).flatMap(({ copies }) =>
        copies.map(({ nodeId }) => nodeId),
      );
      const lostData = lost.find((id) => dataNodeIds.includes(id));
      if (lostData === undefined) return place(after, { book: (book ??= LoadBook.of(after)), task, now });
      // A removal, and a drain of a running task, have their own warnings about data.
      const node = after.nodes.get(lostData);
      const isCovered = node === undefined || (node.spec.availability === DRAIN && task.nodeId === node.id);
      return isCovered ? [] : unavailableWarnings(after, service, task);
    });
    warnings.push(...new Set(found));
  }
  return warnings;
}

/** A service with an affinity is placed last, because its node depends on where the others go. */
function inPlacementOrder(a: NormalizedService, b: NormalizedService): number {
  const turnOf = ({ spec }: NormalizedService): number => Number(spec.task.placement.affinities.length > 0);
  return turnOf(a) - turnOf(b) || compareText(a.id, b.id);
}

/**
 * Returns a view with the changed nodes. A node's role follows its spec only after a delay, so the view has the role
 * from the spec. A node that has yet to report to a new leader is presumed to be up.
 */
export function withNodes(view: ReadTx, changes: NodeChanges): ReadTx {
  const nodes = new Map<string, NormalizedNode>();
  for (const stored of view.nodes.all()) {
    const node = changes.has(stored.id) ? changes.get(stored.id) : stored;
    if (node === undefined) continue;
    const state = node.status.state === NodeStatus_State.UNKNOWN ? NodeStatus_State.READY : node.status.state;
    nodes.set(node.id, { ...node, role: node.spec.role, status: { ...node.status, state } });
  }
  const value: ReadTx["nodes"] = { ...view.nodes, get: (id) => nodes.get(id), all: () => [...nodes.values()] };
  return Object.create(view, { nodes: { value } }) as ReadTx;
}

/** How much use the node is to the service, from 0 if it is excluded to 4 if it takes new tasks. */
function rankOf(view: ReadTx, { spec }: NormalizedService, nodeId: string): number {
  const node = view.nodes.get(nodeId);
  if (node === undefined || !meetsPlacement(node, spec.task.placement)) return 0;
  if (node.spec.availability === DRAIN) return node.spec.drainForce ? 1 : 2;
  return node.spec.availability === ACTIVE ? 4 : 3;
}

/** The next tasks of the slots that lose their node, or the first task of a service that has none. */
function displacedTasks(after: ReadTx, service: NormalizedService, lost: readonly string[]): readonly NormalizedTask[] {
  const placed = after.tasks
    .byService(service.id)
    .filter(
      ({ desiredState, status }) =>
        wantsToRun(desiredState) && status.state >= TaskState.ASSIGNED && !isTerminal(status.state),
    );
  // A task may not have left the node of an earlier change yet.
  const stays = ({ nodeId }: NormalizedTask): boolean => !lost.includes(nodeId) && rankOf(after, service, nodeId) > 0;
  const safe = new Set(placed.filter(stays).map(({ slot }) => slot));
  const leaving = new Map(placed.filter(({ slot }) => !safe.has(slot)).map(({ slot, nodeId }) => [slot, nodeId]));
  if (placed.length === 0 && (!isJob(service.spec) || scheduleOf(service.spec) !== undefined)) leaving.set(1, "");
  return [...leaving].map(([slot, nodeId]) =>
    plannedTask({ service, slot: isGlobal(service.spec) ? 1 : slot }, nodeId),
  );
}

/** Counts the task on the node that it would get, or returns a warning. */
function place(
  after: ReadTx,
  { book, task, now }: { readonly book: LoadBook; readonly task: NormalizedTask; readonly now: UnixMs },
): readonly WarningText[] {
  const request = { ...placementRequestOf(after, task), isPlanned: true };
  const result = choosePlacement(book, request, now);
  if (result.kind === "node") {
    // A service that has no task now is only checked, and takes no room from the others.
    if (task.nodeId !== "") book.put({ ...task, nodeId: result.nodeId, generic: [...result.generic] });
    return [];
  }
  const { remedies } = verdictsOf(book, filtersFor(request), 0);
  return [
    asWarning(
      "tasks-wait",
      `new tasks of service ${task.serviceName} will wait, because there is ${result.reason}: ${remedies.join("; or ")}`,
    ),
  ];
}
