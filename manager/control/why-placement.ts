// The part of `tsswarm why` about a task without a node: what each node says to it, and what would place it.

import type { WhyTask } from "../../proto/gen/control.ts";
import type { WholeTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task-name.ts";
import { UPDATE_CAUSE, isRollback } from "../../proto/model/update-plan.ts";
import { acceptsAll, filtersFor } from "../placement/filters.ts";
import type { LoadBook } from "../placement/load-book.ts";
import { nodeTitle } from "../placement/refusals.ts";
import { predecessorOf, stopsBefore } from "../placement/standby.ts";
import { verdictsOf } from "../placement/verdicts.ts";
import { wishOf } from "../placement/wish.ts";
import type { ReadTx } from "../store/tx.ts";
import { volumeFilter } from "../volumes/filter.ts";

type Answer = Pick<WhyTask, "verdicts" | "remedies"> & Partial<Pick<WhyTask, "reason">>;

/** With at most `room` verdicts. */
export function whyNotPlaced(
  view: ReadTx,
  book: LoadBook,
  { task, room }: { readonly task: WholeTask; readonly room: number },
): Answer {
  const filters = filtersFor(wishOf(view, task));
  const ofVolumes = volumeFilter({ tx: view, book, task, filters });
  const { verdicts, remedies } = verdictsOf(book, ofVolumes === undefined ? filters : [...filters, ofVolumes], room);
  // An obstacle names its own remedies; those of other nodes would lead away from the data.
  const obstacle = verdicts.some(({ accepted }) => accepted) ? undefined : ofVolumes?.obstacle();
  return obstacle === undefined ? { verdicts, remedies } : { reason: obstacle, verdicts, remedies: [] };
}

/** For a start-first successor that no node accepts only because its predecessor is still there. Undefined for any other task. */
export function startFirstAdvice(
  view: ReadTx,
  book: LoadBook,
  { task, remedies }: { readonly task: WholeTask; readonly remedies: readonly string[] },
): Pick<WhyTask, "reason" | "remedies"> | undefined {
  const service = view.services.get(task.serviceId);
  const predecessor = predecessorOf(view, task);
  const load = book.get(predecessor?.nodeId ?? "");
  if (service === undefined || predecessor === undefined || load === undefined) return undefined;
  if (task.cause !== UPDATE_CAUSE || stopsBefore(view, service, task) !== undefined) return undefined;
  const filters = filtersFor(wishOf(view, task));
  const refusals = filters.flatMap((filter) => filter.refusals(load)).map(({ sentence }) => sentence);
  if (refusals.length === 0 || !book.without(predecessor, () => acceptsAll(filters, load))) return undefined;
  const flag = isRollback(service.updateStatus) ? "--rollback-order" : "--update-order";
  return {
    reason: `start-first cannot start it while the old ${taskName(predecessor)} runs on ${nodeTitle(load.node)} (${refusals.join("; ")}), and no other node accepts it: use stop-first`,
    remedies: [`run "tsswarm service update ${flag} stop-first ${service.spec.name}"`, ...remedies],
  };
}
