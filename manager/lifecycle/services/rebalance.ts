// Manual rebalancing: lists the tasks that would move and allows the leader's pass to make that many moves.

import { inBatches } from "../../../proto/base/arrays.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { RebalanceRequest, RebalanceResponse, TaskMove } from "../../../proto/gen/control.ts";
import { movesStopFirst } from "../../../proto/model/service/move-plan.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { staysWithData } from "../../../proto/model/volume/storage.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { LoadBook } from "../../mechanisms/placement/load-book.ts";
import { type Move, whyImmovable, planMoves } from "../../mechanisms/orchestrator/rebalance-plan.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { findService } from "./services.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

export interface RebalanceDeps {
  readonly store: Store;
  readonly clock: Clock;
}

/** The default and maximum number of moves per call. */
const MOVES = 100;
const MOVES_MAX = 1_000;
/** Services written in one transaction. */
const SERVICES_MAX = 100;

/** Throws NotFound for an unknown service and FailedPrecondition for a named service whose tasks cannot be moved. */
export async function rebalance(
  { store, clock }: RebalanceDeps,
  { refs, maxMoves, dryRun }: RebalanceRequest,
  { signal }: CallContext,
): Promise<RebalanceResponse> {
  if (maxMoves > MOVES_MAX) throw fieldError("max_moves", `too many moves (${maxMoves}): the maximum is ${MOVES_MAX}`);
  const named = refs.map((ref) => findService(store.view(), ref));
  const skipped = named.filter(({ spec }) => staysWithData(spec));
  for (const service of named) if (!skipped.includes(service)) mustBeMovable(store.view(), service);
  const book = LoadBook.unread(store.view());
  while (!book.sync(store.view())) await clock.sleep(0, signal);
  const view = store.view();
  const services = named.length > 0 ? named : view.services.all().filter(({ spec }) => !movesStopFirst(spec));
  const moves = planMoves(view, { book, services, max: maxMoves === 0 ? MOVES : maxMoves, now: clock.now() });
  if (!dryRun) await allow(store, moves);
  const warnings = skipped.map(({ spec }) =>
    asWarning("rebalance-skips", `service ${spec.name} is skipped: its tasks stay with their data`),
  );
  return { moves: moves.map(toTaskMove), warnings };
}

function mustBeMovable(view: ReadTx, service: NormalizedService): void {
  const reason = movesStopFirst(service.spec)
    ? "its update order is stop-first, and moving tasks would interrupt it; use `service update --force`"
    : whyImmovable(service, view.tasks.byService(service.id));
  if (reason !== undefined) throw preconditionError(`service ${service.spec.name} cannot be rebalanced: ${reason}`);
}

/** Stores only the number of moves per service. The pass chooses each move again when it makes it. */
async function allow(store: Store, moves: readonly Move[]): Promise<void> {
  const counts = new Map<string, number>();
  for (const { task } of moves) counts.set(task.serviceId, (counts.get(task.serviceId) ?? 0) + 1);
  const all = [...counts];
  for (const batch of inBatches(all, SERVICES_MAX)) {
    await store.update((tx) => {
      for (const [id, movesLeft] of batch) {
        const service = tx.services.get(id);
        if (service !== undefined) tx.services.update({ ...service, movesLeft });
      }
    });
  }
}

function toTaskMove({ task, from, to, reason }: Move): TaskMove {
  return { taskId: task.id, taskName: taskName(task), from: nodeName(from), to: nodeName(to), reason };
}
