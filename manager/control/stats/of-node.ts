// The figures of one node: from itself, and from the archive what it cannot say or no longer has. A step in which the two meet comes in
// two parts.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { type Figures, type FiguresOpen, StatsMessage } from "../../../proto/gen/figures.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import type { Archive } from "../../../proto/model/archive.ts";
import { seriesOf } from "../../../proto/model/figures-record.ts";
import { HOUR_MS, inSteps } from "../../../proto/model/figures.ts";
import { levelOfVersion, releaseOf } from "../../../proto/model/levels.ts";
import type { WholeNode } from "../../../proto/model/objects.ts";
import { type AskDeps, askNode } from "../ask-nodes.ts";
import { type ArchiveTurns, archivedMinutes } from "./archived.ts";

export interface NodeStatsDeps extends AskDeps {
  readonly archive?: Archive | undefined;
}

export interface Source {
  readonly id: string;
  readonly name: string;
  /** Absent: it was removed from the cluster. */
  readonly node?: WholeNode;
}

interface Asked {
  readonly source: Source;
  readonly wanted: FiguresOpen;
  /** Undefined: the archive has just failed. */
  readonly turns: ArchiveTurns | undefined;
}

const FIGURES_LEVEL = 2;
/** A dead node that is not marked down yet holds the answer up so long. Short: now, which takes a second to measure, or up to an hour. */
const ANSWER_MS_MAX = { short: 2_500, long: 15_000 } as const;
/** Of one node: some 2 MB. */
const ROWS_MAX = 20_000;

class Gathered {
  readonly figures: Figures[] = [];
  oldestMs = Infinity;
  rows = 0;

  /** Returns whether there was room. */
  add(figures: Figures): boolean {
    this.rows += 1 + figures.services.length + figures.tasks.length;
    if (this.rows <= ROWS_MAX) this.figures.push(figures);
    return this.rows <= ROWS_MAX;
  }
}

export async function statsOf(deps: NodeStatsDeps, asked: Asked, signal: AbortSignal): Promise<StatsMessage> {
  const { id, name } = asked.source;
  const own = await fromNode(deps, asked, signal);
  const found = typeof own === "string" ? new Gathered() : own;
  const standsIn = typeof own === "string" ? `node ${name} ${own}: its figures are` : undefined;
  let warning = "";
  try {
    const lost = await addArchived(deps, { ...asked, found }, signal);
    if (standsIn !== undefined) warning = `${standsIn} ${found.rows === 0 ? "missing" : "those that Redis has"}`;
    if (lost > 0) warning += `${warning && "; "}up to ${lost} minutes of node ${name} never reached Redis`;
  } catch (error) {
    if (!isSwarmError(error, "Unavailable")) throw error;
    warning = `${standsIn ?? `older figures of node ${name} are`} missing: ${error.message}`;
  }
  if (found.rows > ROWS_MAX)
    warning = `node ${name} has more than ${ROWS_MAX} rows, the rest is missing: name services, or choose a longer step`;
  const oldestMs = Number.isFinite(found.oldestMs) ? found.oldestMs : 0;
  return { ...StatsMessage.create({ nodeId: id, nodeName: name, oldestMs, warning }), figures: found.figures };
}

/** A text says why there are none, and follows the node's name. */
async function fromNode(
  deps: AskDeps,
  { source: { node }, wanted }: Asked,
  signal: AbortSignal,
): Promise<Gathered | string> {
  const found = new Gathered();
  if (node === undefined) return found;
  if (node.status.state === NodeStatus_State.DOWN) return "is down";
  const version = node.description.engineVersion;
  if (version !== "" && levelOfVersion(version) < FIGURES_LEVEL)
    return `runs a tsswarm older than ${releaseOf(FIGURES_LEVEL)}`;
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "figuresOldestMs") found.oldestMs = frame.value;
    return frame?.$case !== "figures" || found.add(frame.value);
  };
  const { sinceMs = 0, untilMs = 0 } = wanted.range ?? {};
  const ms = ANSWER_MS_MAX[untilMs - sinceMs <= HOUR_MS ? "short" : "long"];
  const failure = await askNode(deps, { node, kind: { $case: "figures", value: wanted }, ms, take }, signal);
  return failure === undefined ? found : `did not answer (${failure})`;
}

/** Returns how many minutes the archive lacks. */
async function addArchived(
  { archive }: NodeStatsDeps,
  { found, source, turns, wanted }: Asked & { readonly found: Gathered },
  signal: AbortSignal,
): Promise<number> {
  const { range } = wanted;
  if (range === undefined || archive?.isSet !== true || turns === undefined || found.oldestMs <= range.sinceMs)
    return 0;
  const untilMs = Math.min(range.untilMs, found.oldestMs);
  const older = { ...wanted, range: { ...range, untilMs } };
  return turns.run(async () => {
    for await (const step of inSteps(archivedMinutes(archive, { nodeId: source.id, wanted: older }, signal), older))
      if (!found.add(step)) break;
    return archive.lostIn(seriesOf(source.id), { sinceMs: range.sinceMs, untilMs: untilMs - 1 }, signal);
  }, signal);
}
