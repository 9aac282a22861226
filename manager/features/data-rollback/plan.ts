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
import type { StackData } from "../../lifecycle/stacks/data/mounts.ts";
import { releasesOf } from "../../lifecycle/stacks/releases/history.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { type Operations, checkStart } from "../../operations/blockers.ts";
import { subject } from "../../operations/source.ts";
import type { Store } from "../../persistence/store/store.ts";
import { noSharedSnapshotText, sharedSnapshotId } from "../volume-backups/points/instant.ts";
import { type CopyHistory, RESTORABLE_KINDS, historiesOf } from "../volume-backups/points/snapshots.ts";

const UNCOVERED_NAMED_MAX = 20;

/** By volume. */
type Candidates = ReadonlyMap<string, readonly HistorySnapshot[]>;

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
  const candidates = await Promise.all(
    data.homes.map(async (home) => {
      const histories = await historiesOf(deps, { view, home }, context.signal);
      return [home.name, candidatesFor(home, histories, choice)] as const;
    }),
  );
  const found = [...ofOneInstant(new Map(candidates), data.written, before)].map(([name, snapshots]) =>
    outcomeFor(name, snapshots, choice),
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

/** The snapshots that would do, the best first. */
function candidatesFor(
  home: NormalizedVolumeCopy,
  histories: readonly CopyHistory[],
  choice: RollbackChoice,
): readonly HistorySnapshot[] {
  const all = histories.flatMap(({ snapshots }) => snapshots).filter(({ kind }) => RESTORABLE_KINDS.includes(kind));
  const own = ownSnapshot(all, home.name, choice);
  const candidates = [...(own === undefined ? [] : [own]), ...earlierSnapshots(all, choice)];
  // Leaving the volume out would start the earlier services on later data, although a retry may succeed.
  const problem = histories.find(
    (each) => each.problem && (candidates.length === 0 || each.copy.id === home.id),
  )?.problem;
  if (problem !== undefined)
    throw preconditionError(`nothing was changed, because volume ${home.name} cannot be restored now: ${problem}`);
  return candidates;
}

/** Leaves the volumes that a service writes together only one snapshot, which they share. Throws if they have none. */
function ofOneInstant(candidates: Candidates, written: StackData["written"], before: number): Candidates {
  let groups: readonly Set<string>[] = [];
  for (const names of written) {
    const own = new Set(names.filter((name) => candidates.get(name)?.length));
    const joined = groups.filter((group) => !group.isDisjointFrom(own));
    groups = [...groups.filter((group) => !joined.includes(group)), joined.reduce((all, each) => all.union(each), own)];
  }
  const narrowed = groups.flatMap((group) => {
    const names = [...group];
    const lists = names.map((name) => candidates.get(name) ?? []);
    const id = sharedSnapshotId(lists);
    if (id === undefined && names.length > 0)
      throw preconditionError(
        `nothing was changed, because ${noSharedSnapshotText(names, `just before release ${before}`)}: if they need not match, restore each with "tsswarm volume restore VOLUME --at TIME"`,
      );
    return names.map((name, index) => [name, lists[index]?.filter((each) => each.id === id) ?? []] as const);
  });
  return new Map([...candidates, ...narrowed]);
}

function outcomeFor(
  name: string,
  [snapshot]: readonly HistorySnapshot[],
  { target, undone }: RollbackChoice,
): RewoundVolume | UncoveredMount {
  if (snapshot !== undefined)
    return { name, nodeId: snapshot.nodeId, snapshotId: snapshot.id, atMs: snapshot.createdAtMs };
  return { name, why: `it has no snapshot from between releases ${target.number} and ${undone.number}` };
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
function earlierSnapshots(
  all: readonly HistorySnapshot[],
  { target, undone }: RollbackChoice,
): readonly HistorySnapshot[] {
  const untilMs = undone.snapshots?.atMs ?? undone.meta.createdAtMs;
  const sinceMs = target.endedAtMs ?? target.meta.createdAtMs;
  return all
    .filter(({ id }) => id !== undone.snapshots?.id)
    .filter(({ createdAtMs }) => sinceMs <= createdAtMs && createdAtMs <= untilMs)
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
}
