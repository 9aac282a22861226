// Serves `--at` and `diff` from this manager's own history. It needs no leader, but catches up first if there is one.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import { ObjectDiff, type PastSource } from "../../../proto/gen/past.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { paginate, yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { History, HistoricalView } from "../../features/history/types.ts";
import { differences } from "./diff.ts";
import { readAt } from "./reads.ts";

export type HistoryQueries = Pick<Handlers<LocalService>, "openPast" | "readPast" | "diffPast">;

export interface HistoryQueryOptions {
  readonly nodeId: string;
  readonly history: History;
  readonly log: Pick<GroupLog, "readBarrier">;
  readonly clock: Clock;
}

const CATCH_UP_MS = 500;

export function createHistoryQueries(options: HistoryQueryOptions): HistoryQueries {
  const { clock, history } = options;
  /**
   * A command reads the same state several times. The cache is weak, because nothing signals the end of the command.
   */
  let last: { readonly atMs: UnixMs; readonly view: WeakRef<HistoricalView> } | undefined;
  // Viewers and deployers take turns, or they could use up the readers that admins and Redis need.
  const turns = new Semaphore(1);
  const inTurn = <T>(context: CallContext, read: () => Promise<T>): Promise<T> =>
    limitedUser(context) === undefined ? read() : turns.run(read, context.signal);
  const load = async (atMs: UnixMs, context: CallContext): Promise<HistoricalView> => {
    const view = await inTurn(context, () => history.stateAt(atMs, context.signal));
    last = { atMs, view: new WeakRef(view) };
    return view;
  };
  return {
    async openPast({ atMs }, context) {
      const source = await caughtUp(options, context.signal);
      await load(atMs, context);
      return source;
    },
    async *readPast(request, context) {
      const kept = last?.atMs === request.atMs ? last.view.deref() : undefined;
      yield* readAt({ clock, view: kept ?? (await load(request.atMs, context)) }, request, context);
    },
    async *diffPast({ sinceMs, untilMs }, context) {
      const { signal } = context;
      const before = await caughtUp(options, signal);
      // The leader's clock may be ahead of this one.
      const period = { sinceMs: Math.max(sinceMs, history.reach().fromMs), untilMs: untilMs ?? Infinity };
      const found = await inTurn(context, () =>
        differences(history, { ...period, user: limitedUser(context) }, signal),
      );
      // Reading may have uncovered corruption, and with it new gaps.
      let source: PastSource | undefined = { ...before, reach: history.reach() };
      for await (const objects of yieldBetweenPages(paginate(found, ObjectDiff), { clock, signal })) {
        yield { source, objects };
        source = undefined;
      }
    },
  };
}

async function caughtUp(
  { clock, history, log, nodeId }: HistoryQueryOptions,
  parent: AbortSignal,
): Promise<PastSource> {
  let isCutOff = false;
  try {
    await withDeadline({ clock, ms: CATCH_UP_MS, what: "catching up", parent }, (signal) => log.readBarrier(signal));
  } catch (error) {
    if (parent.aborted || !isSwarmError(error)) throw error;
    isCutOff = true;
  }
  return { nodeId, reach: history.reach(), isCutOff };
}
