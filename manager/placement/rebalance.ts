// Which running task to move so that the tasks of a service are spread more evenly, and how many moves that takes. A service comes
// first: nodes that differ by two of its tasks are evened out; where they differ by one, the node with fewer tasks in all gets it. Every
// move makes the sum of squares smaller, so that moving comes to an end. Pure.

import { Placement_Strategy } from "../../proto/gen/specs.ts";
import { type WholeNode, type WholeService, type WholeTask, wholeTask } from "../../proto/model/objects.ts";
import { replicasOf } from "../../proto/model/service-mode.ts";
import { staysWithData } from "../../proto/model/storage.ts";
import { isServing, wantsToRun } from "../../proto/model/task-state.ts";
import { isUnderWay } from "../../proto/model/update-plan.ts";
import type { ReadTx } from "../store/tx.ts";
import { acceptsAll, filtersFor } from "./filters.ts";
import type { LoadBook } from "./load-book.ts";
import type { NodeLoad } from "./node-load.ts";

export interface Move {
  readonly task: WholeTask;
  readonly from: WholeNode;
  readonly to: WholeNode;
  readonly reason: string;
}

/** Why its tasks are not to be moved for the balance; undefined: they may be. */
export function immovable(service: WholeService, tasks: readonly WholeTask[]): string | undefined {
  const replicas = replicasOf(service.spec);
  const { preferences, strategy } = service.spec.task.placement;
  if (service.pendingDelete) return "it is being removed";
  if (replicas === undefined) return "only tasks of replicated services are moved";
  if (staysWithData(service.spec)) return "its tasks stay with their data";
  if (isUnderWay(service.updateStatus)) return "it is being updated; wait for the end of that";
  if (strategy !== Placement_Strategy.SPREAD) return "its strategy is to fill nodes, not to spread";
  if (preferences.length > 0) return "its tasks are spread by placement preferences, which count for more than nodes";
  const wanted = tasks.filter((task) => wantsToRun(task.desiredState));
  if (wanted.length !== replicas || !wanted.every(isServing))
    return `${wanted.filter(isServing).length} of its ${replicas} tasks run, or some are moved already; wait until all do`;
  return undefined;
}

/** The next move of one service, whose tasks all run; undefined: it is as even as it can be. */
export function nextMove(
  book: LoadBook,
  { service, tasks }: { readonly service: WholeService; readonly tasks: readonly WholeTask[] },
): Move | undefined {
  const up = tasks.filter(isServing);
  const [sample] = up;
  if (sample === undefined) return undefined;
  const fuller = fullerOf(service.id);
  const sources = [...new Set(up.map(({ nodeId }) => nodeId))].flatMap((id) => book.get(id) ?? []).sort(fuller);
  const { placement } = service.spec.task;
  const filters = filtersFor({ task: { ...sample, nodeId: "" }, placement });
  let target: NodeLoad | undefined;
  for (const load of book.all()) {
    if (load.node.description.diskNearlyFull) continue;
    if ((target === undefined || fuller(load, target) > 0) && acceptsAll(filters, load)) target = load;
  }
  const [source] = sources;
  if (source === undefined || target === undefined || source === target) return undefined;
  const reason = reasonOf(service, { source, target });
  const task = up.find(({ nodeId }) => nodeId === source.node.id);
  return reason === undefined || task === undefined ? undefined : { task, from: source.node, to: target.node, reason };
}

/** All moves of these services, one after the other, at most so many. Counts them in the book. */
export function planMoves(
  view: ReadTx,
  asked: { readonly book: LoadBook; readonly services: readonly WholeService[]; readonly max: number },
): readonly Move[] {
  const { book, services, max } = asked;
  const moves: Move[] = [];
  for (const service of services) {
    let tasks = view.tasks.byService(service.id);
    if (immovable(service, tasks) !== undefined) continue;
    while (moves.length < max) {
      const move = nextMove(book, { service, tasks });
      if (move === undefined) break;
      moves.push(move);
      const moved = wholeTask({ ...move.task, nodeId: move.to.id });
      book.drop(move.task);
      book.put(moved);
      tasks = [...tasks.filter(({ id }) => id !== moved.id), moved];
    }
  }
  return moves;
}

/** First the one with more of the service, then with more tasks in all; else by id, so that the order is always the same. */
function fullerOf(serviceId: string): (a: NodeLoad, b: NodeLoad) => number {
  return (a, b) => b.tasksOf(serviceId) - a.tasksOf(serviceId) || b.tasks - a.tasks || (a.node.id < b.node.id ? -1 : 1);
}

function reasonOf(
  { id, spec }: WholeService,
  { source, target }: { readonly source: NodeLoad; readonly target: NodeLoad },
): string | undefined {
  const own = { from: source.tasksOf(id), to: target.tasksOf(id) };
  if (own.from - own.to >= 2) return `${own.from} tasks of ${spec.name} here, ${own.to} there`;
  if (own.from - own.to === 1 && source.tasks - target.tasks >= 2)
    return `${source.tasks} tasks here, ${target.tasks} there`;
  return undefined;
}
