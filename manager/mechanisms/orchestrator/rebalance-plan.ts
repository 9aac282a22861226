// Plans moves that spread a service's tasks more evenly. Nodes that differ by two tasks of the service are evened out.
// If they differ by one, the task goes to the node with fewer tasks overall. Every move reduces the sum of squares, so
// rebalancing terminates. Pure.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { Placement_Strategy } from "../../../proto/gen/specs.ts";
import { isPrivateCopy } from "../../../proto/model/image/project-files.ts";
import {
  type NormalizedNode,
  type NormalizedService,
  type NormalizedTask,
  normalizeTask,
} from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { staysWithData } from "../../../proto/model/volume/storage.ts";
import { isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { taskFilters } from "../volumes/task-filters.ts";
import { copiesWithData } from "../volumes/per-node.ts";
import { chooserFor } from "../placement/choose.ts";
import { partnersOf } from "../placement/followers.ts";
import type { LoadBook } from "../placement/load-book.ts";
import type { NodeLoad } from "../placement/node-load.ts";
import { placementRequestOf } from "../placement/request.ts";

export interface Move {
  readonly task: NormalizedTask;
  readonly from: NormalizedNode;
  readonly to: NormalizedNode;
  readonly reason: string;
}

/** Returns why the service cannot be rebalanced, or undefined if it can. */
export function whyImmovable(service: NormalizedService, tasks: readonly NormalizedTask[]): string | undefined {
  const replicas = replicasOf(service.spec);
  const { preferences, strategy } = service.spec.task.placement;
  if (service.pendingDelete) return "it is being removed";
  if (replicas === undefined) return "only tasks of replicated services are moved";
  if (staysWithData(service.spec)) return "its tasks stay with their data";
  if (service.spec.task.container.mounts.some(isPrivateCopy))
    return 'its tasks have their own copies of a bound file; run "tsswarm up" first';
  if (isUpdateInProgress(service.updateStatus)) return "it is being updated; wait for the update to finish";
  if (strategy !== Placement_Strategy.SPREAD) return "its placement strategy is binpack, not spread";
  if (preferences.length > 0) return "its placement preferences take precedence over an even spread across nodes";
  const wanted = tasks.filter((task) => wantsToRun(task.desiredState));
  if (wanted.length !== replicas || !wanted.every(isServing))
    return `${wanted.filter(isServing).length} of its ${replicas} tasks are running, or a move is in progress; wait until all are running`;
  return undefined;
}

/** Returns the next move for a service whose tasks are all running, or undefined if it is balanced. */
export function nextMove(
  book: LoadBook,
  {
    service,
    tasks,
    view,
    now,
  }: {
    readonly service: NormalizedService;
    readonly tasks: readonly NormalizedTask[];
    readonly view: ReadTx;
    readonly now: UnixMs;
  },
): Move | undefined {
  const up = tasks.filter(isServing).sort((a, b) => a.slot - b.slot);
  const [sample] = up;
  if (sample === undefined || partnersOf(view, service).length > 0) return undefined;
  const fuller = fullerOf(service.id);
  const sources = [...new Set(up.map(({ nodeId }) => nodeId))].flatMap((id) => book.get(id) ?? []).sort(fuller);
  // The last task on a node that has the service's data is not moved, because the scheduler would put it back there.
  const filled = new Set(copiesWithData(view, service, sample).map(({ nodeId }) => nodeId));
  const source = sources.find((load) => load.tasksOf(service.id) > 1 || !filled.has(load.node.id));
  const task = up.find(({ nodeId }) => nodeId === source?.node.id);
  if (source === undefined || task === undefined) return undefined;
  const target = successorNode(view, { book, task, now });
  if (target === undefined || target.node.description.diskNearlyFull) return undefined;
  const reason = reasonOf(service, { source, target });
  return reason === undefined ? undefined : { task, from: source.node, to: target.node, reason };
}

/** Returns the node that the scheduler would choose if the task moved now. */
export function successorNode(
  view: ReadTx,
  { book, task, now }: { readonly book: LoadBook; readonly task: NormalizedTask; readonly now: UnixMs },
): NodeLoad | undefined {
  const successor = { ...task, nodeId: "", replaces: "", meta: { ...task.meta, createdAtMs: now } };
  const request = { ...placementRequestOf(view, successor), isPlanned: true };
  const { filters } = taskFilters(view, book, request);
  return chooserFor({ book, request, filters, now }).next();
}

/** Plans up to `max` consecutive moves for these services in the order of their IDs, applying each to the book. */
export function planMoves(
  view: ReadTx,
  requested: {
    readonly book: LoadBook;
    readonly services: readonly NormalizedService[];
    readonly max: number;
    readonly now: UnixMs;
  },
): readonly Move[] {
  const { book, services, max, now } = requested;
  const moves: Move[] = [];
  for (const service of [...new Set(services)].sort((a, b) => (a.id < b.id ? -1 : 1))) {
    let tasks = view.tasks.byService(service.id);
    if (whyImmovable(service, tasks) !== undefined) continue;
    while (moves.length < max) {
      const move = nextMove(book, { service, tasks, view, now });
      if (move === undefined) break;
      moves.push(move);
      const moved = normalizeTask({ ...move.task, nodeId: move.to.id });
      book.drop(move.task);
      book.put(moved);
      tasks = [...tasks.filter(({ id }) => id !== moved.id), moved];
    }
  }
  return moves;
}

/** Sorts by tasks of the service, then by total tasks, both descending, then by ID for a stable order. */
function fullerOf(serviceId: string): (a: NodeLoad, b: NodeLoad) => number {
  return (a, b) => b.tasksOf(serviceId) - a.tasksOf(serviceId) || b.tasks - a.tasks || (a.node.id < b.node.id ? -1 : 1);
}

function reasonOf(
  { id, spec }: NormalizedService,
  { source, target }: { readonly source: NodeLoad; readonly target: NodeLoad },
): string | undefined {
  const own = { from: source.tasksOf(id), to: target.tasksOf(id) };
  if (own.from - own.to >= 2) return `${own.from} tasks of ${spec.name} here, ${own.to} there`;
  if (own.from - own.to === 1 && source.tasks - target.tasks >= 2)
    return `${source.tasks} tasks here, ${target.tasks} there`;
  return undefined;
}
