// Asks the nodes which snapshots they have of a volume's data. Only the nodes know, because they take and delete them.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { HistorySnapshot, type NodeVolumeHistory } from "../../../../proto/gen/volume-history.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { SNAPSHOTS_LISTED_MAX, SNAPSHOT_ID } from "../../../../proto/model/volume/time.ts";
import { type NodeQueryDeps, queryNode } from "../../../mechanisms/calls/query-nodes.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { isSameData } from "../../../mechanisms/volumes/copies.ts";
import { nodesOf } from "../../../mechanisms/volumes/obstacle.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

const RESPONSE_TIMEOUT_MS = 10_000;
/** A smaller difference between two clocks is left alone, so that a snapshot is always listed with the same time. */
const SKEW_MS_MIN = 1_000;
export const RESTORABLE_KINDS: readonly string[] = ["release", "replaced", "timed"];
const KINDS: ReadonlySet<string> = new Set([...RESTORABLE_KINDS, "kept", "received"]);
const PATH_LENGTH_MAX = 4_095;

export interface CopyHistory {
  readonly copy: NormalizedVolumeCopy;
  /** Oldest first, and dated by the leader's clock. */
  readonly snapshots: readonly HistorySnapshot[];
  /** Why its node could not be asked, as a sentence about the node. */
  readonly problem?: string;
}

export interface Selection {
  readonly volume: string;
  /** Only copies of this stack count. */
  readonly stack?: string | undefined;
  /** Selects among several volumes with that name. */
  readonly nodeId?: string | undefined;
}

/** The copies that hold the current data of the volumes with that name. */
export function selectedCopies(view: ReadTx, { stack, volume }: Selection): readonly NormalizedVolumeCopy[] {
  return currentCopies(view, volume).filter((copy) => stack === undefined || (copy.stack ?? stack) === stack);
}

/** Undefined if no node has the volume. Throws FailedPrecondition if several have unrelated ones. */
export function selectedCopy(view: ReadTx, selection: Selection): NormalizedVolumeCopy | undefined {
  const copies = selectedCopies(view, selection);
  const chosen = copies.length > 1 ? copies.find(({ nodeId }) => nodeId === selection.nodeId) : copies[0];
  if (chosen !== undefined || copies.length === 0) return chosen;
  throw preconditionError(
    `${nodesOf(view, copies)} each have their own volume ${selection.volume}: choose one with --node`,
  );
}

/** Asks for the history of `home`, which comes first, and of the other copies of its data. */
export function historiesOf(
  deps: NodeQueryDeps,
  {
    home,
    timeoutMs = RESPONSE_TIMEOUT_MS,
    view,
  }: { readonly view: ReadTx; readonly home: NormalizedVolumeCopy; readonly timeoutMs?: number },
  signal: AbortSignal,
): Promise<readonly CopyHistory[]> {
  const others = view.volumes.byName(home.name).filter((copy) => copy.id !== home.id && isSameData(copy, { as: home }));
  const sized = [home, ...others].filter(({ disk }) => (disk?.capacityBytes ?? 0) > 0);
  return Promise.all(sized.map((copy) => historyOf(deps, { view, copy, timeoutMs }, signal)));
}

async function historyOf(
  deps: NodeQueryDeps,
  { copy, timeoutMs, view }: { readonly view: ReadTx; readonly copy: NormalizedVolumeCopy; readonly timeoutMs: number },
  signal: AbortSignal,
): Promise<CopyHistory> {
  const node = view.nodes.get(copy.nodeId);
  if (node === undefined) return { copy, snapshots: [] };
  const hostname = nodeName(node);
  if (isDown(node)) return { copy, snapshots: [], problem: `node ${hostname} is down` };
  let answer: NodeVolumeHistory | undefined;
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "volumes") answer = frame.value.history;
    // A node that does not know the question lists its volumes. It takes no snapshots either.
    return frame?.$case !== "volumes";
  };
  const kind = { $case: "volumes", value: { sizes: false, labels: [], history: copy.name } } as const;
  const askedAtMs = deps.clock.now();
  const error = await queryNode(deps, { node, kind, ms: timeoutMs, take }, signal);
  if (error !== undefined) return { copy, snapshots: [], problem: `node ${hostname} did not answer (${error})` };
  // The volume may have been replaced since the node last reported it.
  const lineages = [lineageOf(copy), copy.disk?.lineage];
  if (answer === undefined || answer.stack !== (copy.stack ?? "") || !lineages.includes(answer.lineage))
    return { copy, snapshots: [] };
  const behindMs = Math.min(Math.max(answer.nowMs, askedAtMs), deps.clock.now()) - answer.nowMs;
  const shiftMs = Math.abs(behindMs) < SKEW_MS_MIN ? 0 : Math.round(behindMs);
  const snapshots = answer.snapshots
    .slice(-SNAPSHOTS_LISTED_MAX)
    .filter(({ createdAtMs, id, kind: name }) => SNAPSHOT_ID.test(id) && KINDS.has(name) && isDate(createdAtMs))
    .map((each) =>
      HistorySnapshot.create({
        ...each,
        createdAtMs: each.createdAtMs + shiftMs,
        path: each.path.slice(0, PATH_LENGTH_MAX),
        nodeId: node.id,
        hostname,
      }),
    );
  return { copy, snapshots };
}

function isDate(atMs: number): boolean {
  return !Number.isNaN(new Date(atMs).getTime());
}
