// What the archive has of figures: which nodes there were, and the minutes of one.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Figures, FiguresRange } from "../../../proto/gen/figures.ts";
import type { Archive, ArchiveRange } from "../../../proto/model/archive.ts";
import { LISTED_EVERY_MS, NODE_LIST, figuresOf, listedNode, seriesOf } from "../../../proto/model/figures-record.ts";

type Listed = ReturnType<typeof listedNode>;

const NODES_MAX = 10_000;

/** Those that recorded figures in or shortly before the range. `warning`: the archive does not answer. */
export async function archivedNodes(
  { archive }: { readonly archive?: Archive | undefined },
  range: FiguresRange | undefined,
  signal: AbortSignal,
): Promise<{ readonly nodes: readonly Listed[]; readonly oldestMs: number; readonly warning: string }> {
  if (range === undefined || archive?.isSet !== true) return { nodes: [], oldestMs: 0, warning: "" };
  const nodes = new Map<string, Listed>();
  // One entry of a node may have been lost.
  const around = { sinceMs: Math.max(0, range.sinceMs - 2 * LISTED_EVERY_MS), untilMs: range.untilMs };
  try {
    for await (const page of archive.read(NODE_LIST, around, signal)) {
      for (const node of page.map(listedNode)) nodes.set(node.id, node);
      if (nodes.size >= NODES_MAX) break;
    }
    return { nodes: [...nodes.values()], oldestMs: await oldestIn(archive, signal), warning: "" };
  } catch (error) {
    if (!isSwarmError(error, "Unavailable")) throw error;
    return { nodes: [], oldestMs: 0, warning: `figures that only Redis has are missing: ${error.message}` };
  }
}

/** 0: it has none. */
async function oldestIn(archive: Archive, signal: AbortSignal): Promise<number> {
  for await (const [first] of archive.read(NODE_LIST, { sinceMs: 0, untilMs: Infinity }, signal))
    if (first !== undefined) return first.atMs;
  return 0;
}

/** Throws Unavailable. */
export async function* archivedMinutes(
  archive: Archive,
  { nodeId, ...range }: ArchiveRange & { readonly nodeId: string },
  signal: AbortSignal,
): AsyncGenerator<Figures, void, undefined> {
  for await (const page of archive.read(seriesOf(nodeId), range, signal)) yield* page.map(figuresOf);
}
