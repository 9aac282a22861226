// The part of `tsswarm why` for an unscheduled task: each node's verdict, and changes that would let it be placed.

import type { WhyTask } from "../../../proto/gen/control.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { UPDATE_CAUSE, isRollback } from "../../../proto/model/service/update-plan.ts";
import { acceptsAll, filtersFor } from "../../mechanisms/placement/filters.ts";
import type { LoadBook } from "../../mechanisms/placement/load-book.ts";
import { predecessorOf, stopsBefore } from "../../mechanisms/placement/standby.ts";
import { verdictsOf } from "../../mechanisms/placement/verdicts.ts";
import { placementRequestOf } from "../../mechanisms/placement/request.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { taskFilters } from "../../mechanisms/volumes/task-filters.ts";

type Answer = Pick<WhyTask, "verdicts" | "remedies"> & Partial<Pick<WhyTask, "reason">>;

/** Returns at most `room` verdicts. */
export function whyNotPlaced(
  view: ReadTx,
  book: LoadBook,
  { task, room }: { readonly task: NormalizedTask; readonly room: number },
): Answer {
  const found = taskFilters(view, book, placementRequestOf(view, task));
  const { verdicts, remedies } = verdictsOf(book, found.filters, room);
  // A volume obstacle includes its own remedies. Remedies for other nodes would move the task away from its data.
  const obstacle = verdicts.some(({ accepted }) => accepted) ? undefined : found.obstacle()?.reason;
  return obstacle === undefined ? { verdicts, remedies } : { reason: obstacle, verdicts, remedies: [] };
}

/** Explains a start-first successor that is blocked only by its predecessor. Returns undefined for any other task. */
export function startFirstAdvice(
  view: ReadTx,
  book: LoadBook,
  { task, remedies }: { readonly task: NormalizedTask; readonly remedies: readonly string[] },
): Pick<WhyTask, "reason" | "remedies"> | undefined {
  const service = view.services.get(task.serviceId);
  const predecessor = predecessorOf(view, task);
  const load = book.get(predecessor?.nodeId ?? "");
  if (service === undefined || predecessor === undefined || load === undefined) return undefined;
  if (task.cause !== UPDATE_CAUSE || stopsBefore(view, service, task) !== undefined) return undefined;
  const filters = filtersFor(placementRequestOf(view, task));
  const refusals = filters.flatMap((filter) => filter.refusals(load)).map(({ message }) => message);
  if (refusals.length === 0 || !book.without(predecessor, () => acceptsAll(filters, load))) return undefined;
  const flag = isRollback(service.updateStatus) ? "--rollback-order" : "--update-order";
  return {
    reason: `start-first cannot start it while the old ${taskName(predecessor)} runs on ${nodeName(load.node)} (${refusals.join("; ")}), and no other node accepts it: use stop-first`,
    remedies: [`run "tsswarm service update ${flag} stop-first ${service.spec.name}"`, ...remedies],
  };
}
