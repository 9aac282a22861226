// Runs the scheduler's filters on every node for one task, and suggests the smallest changes that would let it be
// placed.

import type { NodeVerdict } from "../../../proto/gen/control.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { Filter } from "./filters.ts";
import type { LoadBook } from "./load-book.ts";
import type { Rejection } from "./rejections.ts";

export interface Verdicts {
  readonly verdicts: readonly NodeVerdict[];
  readonly remedies: readonly string[];
}

/** Maximum remedies returned, after removing duplicates. */
const REMEDIES_MAX = 4;

/** Returns up to `limit` verdicts, sorted by number of rejections and then by node name. */
export function verdictsOf(book: LoadBook, filters: readonly Filter[], limit: number): Verdicts {
  const requested = [...book.all()].map((load) => ({
    node: load.node,
    refusals: filters.flatMap((filter) => filter.refusals(load)),
  }));
  requested.sort((a, b) => a.refusals.length - b.refusals.length || (nodeName(a.node) < nodeName(b.node) ? -1 : 1));
  const verdicts = requested.slice(0, limit).map(({ node, refusals }) => ({
    nodeId: node.id,
    hostname: nodeName(node),
    accepted: refusals.length === 0,
    refusals: refusals.map(({ message }) => message),
  }));
  return { verdicts, remedies: remediesOf(requested.map(({ refusals }) => refusals)) };
}

/** Suggests remedies for the nodes with the fewest rejections. Each remedy addresses all rejections of a node. */
function remediesOf(refusals: readonly (readonly Rejection[])[]): readonly string[] {
  const [fewest] = refusals;
  if (fewest === undefined) return ["add a node to the cluster"];
  if (fewest.length === 0) return [];
  const nearest = refusals.filter((each) => each.length === fewest.length);
  const messages = new Set(nearest.map((each) => each.map(({ remedy }) => remedy).join(", and ")));
  return [...messages].slice(0, REMEDIES_MAX);
}
