// Plans a rollback with data: asks the nodes which snapshots can really be reached, and names the mounts that have none.

import { preconditionError } from "../../../proto/base/errors.ts";
import { compareText } from "../../../proto/base/text.ts";
import type {
  DataRollbackPlan,
  PlanDataRollbackRequest,
  RewoundVolume,
  UncoveredMount,
} from "../../../proto/gen/release-data.ts";
import type { HistorySnapshot } from "../../../proto/gen/volume-history.ts";
import { DATA_ROLLBACK } from "../../../proto/model/features.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { REWOUND_VOLUMES_MAX, rewindableData } from "../../lifecycle/stacks/data/begin-rewind.ts";
import { type RollbackChoice, chooseRollback } from "../../lifecycle/stacks/data/choose.ts";
import { releasesOf } from "../../lifecycle/stacks/releases/history.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { type Operations, checkStart } from "../../operations/blockers.ts";
import { subject } from "../../operations/source.ts";
import type { Store } from "../../persistence/store/store.ts";
import { type CopyHistory, historiesOf } from "../volume-backups/points/snapshots.ts";

const UNCOVERED_NAMED_MAX = 20;

export interface DataRollbackDeps extends NodeQueryDeps {
  readonly store: Store;
  readonly operations: Operations;
}

/** Changes nothing. Throws FailedPrecondition if no volume can be restored, or one cannot be for now. */
export async function planDataRollback(
  deps: DataRollbackDeps,
  request: PlanDataRollbackRequest,
  context: CallContext,
): Promise<DataRollbackPlan> {
  const { stack } = request;
  const view = deps.store.view();
  deps.store.dryRun((tx) => tx.require(DATA_ROLLBACK));
  checkStart(deps.operations, view, { kind: "deploy", subject: subject("stack", stack) });
  const choice = chooseRollback(view, request, deps.clock.now());
  const [to, before] = [choice.target.number, choice.undone.number];
  const newest = releasesOf(view, stack)[0]?.number ?? 0;
  const data = rewindableData(view, choice.target, limitedUser(context) !== undefined);
  if (data.homes.length > REWOUND_VOLUMES_MAX)
    throw preconditionError(
      `stack ${stack} has more than ${REWOUND_VOLUMES_MAX} volumes with a size: restore them with "tsswarm volume restore --at"`,
    );
  const found = await Promise.all(
    data.homes.map(async (home) => outcomeFor(home, await historiesOf(deps, { view, home }, context.signal), choice)),
  );
  const volumes = found.filter((each) => "snapshotId" in each);
  const uncovered = [
    ...found.filter((each) => "why" in each),
    ...data.uncovered.entries().map(([name, why]) => ({ name, why })),
  ].sort((a, b) => compareText(a.name, b.name));
  if (volumes.length > 0) return { to, before, newest, volumes, uncovered };
  const lines = uncovered.slice(0, UNCOVERED_NAMED_MAX).map(({ name, why }) => `\n  ${name}: ${why}`);
  throw preconditionError(
    `nothing was changed, because no volume of stack ${stack} can return to just before release ${before}${lines.length === 0 ? ": it has none" : ":"}${lines.join("")}\nTo restore a backup instead, run "tsswarm volume restore VOLUME --at TIME". To roll back only the services, leave out --with-data.`,
  );
}

function outcomeFor(
  home: NormalizedVolumeCopy,
  histories: readonly CopyHistory[],
  choice: RollbackChoice,
): RewoundVolume | UncoveredMount {
  const { name } = home;
  const all = histories.flatMap(({ snapshots }) => snapshots);
  const snapshot = ownSnapshot(all, name, choice) ?? earlierSnapshot(all, choice);
  // Leaving the volume out would start the earlier services on later data, although a retry may succeed.
  const problem = histories.find(
    (each) => each.problem && (snapshot === undefined || each.copy.id === home.id),
  )?.problem;
  if (problem !== undefined)
    throw preconditionError(`nothing was changed, because volume ${name} cannot be restored now: ${problem}`);
  if (snapshot !== undefined)
    return { name, nodeId: snapshot.nodeId, snapshotId: snapshot.id, atMs: snapshot.createdAtMs };
  return { name, why: `it has no snapshot from between releases ${choice.target.number} and ${choice.undone.number}` };
}

function ownSnapshot(
  all: readonly HistorySnapshot[],
  volume: string,
  { undone: { snapshots } }: RollbackChoice,
): HistorySnapshot | undefined {
  const isTaken = snapshots?.volumes.some((each) => each.name === volume && each.isTaken) === true;
  return isTaken ? all.find(({ id }) => id === snapshots.id) : undefined;
}

/** One from before the target completed may lack the target's own migration, so it does not count. */
function earlierSnapshot(
  all: readonly HistorySnapshot[],
  { target, undone }: RollbackChoice,
): HistorySnapshot | undefined {
  const untilMs = undone.snapshots?.atMs ?? undone.meta.createdAtMs;
  const sinceMs = target.endedAtMs ?? target.meta.createdAtMs;
  return all
    .filter(({ id, kind }) => kind !== "kept" && id !== undone.snapshots?.id)
    .filter(({ createdAtMs }) => sinceMs <= createdAtMs && createdAtMs <= untilMs)
    .sort((a, b) => b.createdAtMs - a.createdAtMs)[0];
}
