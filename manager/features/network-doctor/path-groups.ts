// Groups paths with the same problem into as few descriptions as possible: between one node and all others, from it, to
// it, between two nodes, or in one direction only. Pure.

import type { MeasuredNode, MeasuredPath } from "./measurements.ts";

export interface PathGroup {
  /** "from w1 (10.0.0.3) to m1 (10.0.0.1)" */
  readonly text: string;
  readonly nodes: readonly MeasuredNode[];
  readonly paths: readonly MeasuredPath[];
}

/** Fewer paths than this are listed individually. */
const ALL_MIN = 2;

/** `chosen` is a subset of `tried`, which holds all tested paths. */
export function groupPaths(chosen: readonly MeasuredPath[], tried: readonly MeasuredPath[]): readonly PathGroup[] {
  const left = new Set(chosen);
  const groups: PathGroup[] = [];
  const nodes = [...new Set(chosen.flatMap(({ from, to }) => [from, to]))];
  const whole = (paths: readonly MeasuredPath[]): boolean =>
    paths.length >= ALL_MIN && paths.every((path) => left.has(path));
  const take = (text: string, named: readonly MeasuredNode[], paths: readonly MeasuredPath[]): void => {
    for (const path of paths) left.delete(path);
    groups.push({ text, nodes: named, paths });
  };
  const rules = [
    { ends: ["from", "to"], words: (node: string, others: string) => `between ${node} and any of ${others}` },
    { ends: ["from"], words: (node: string, others: string) => `from ${node} to any of ${others}` },
    { ends: ["to"], words: (node: string, others: string) => `from any of ${others} to ${node}` },
  ] as const;
  for (const { ends, words } of rules)
    for (const node of nodes) {
      const parts = ends.map((end) => tried.filter((path) => path[end] === node));
      if (!parts.every(whole)) continue;
      take(words(nameWithAddress(node), `the ${parts[0]?.length ?? 0} other nodes`), [node], parts.flat());
    }
  for (const path of chosen) {
    if (!left.has(path)) continue;
    const { from, to } = path;
    const back = chosen.find((each) => left.has(each) && each.from === to && each.to === from);
    if (back === undefined) take(`from ${nameWithAddress(from)} to ${nameWithAddress(to)}`, [from, to], [path]);
    else
      take(`between ${nameWithAddress(from)} and ${nameWithAddress(to)}, in both directions`, [from, to], [path, back]);
  }
  return groups;
}

/** "w1 (10.0.0.3)" */
export function nameWithAddress({ name, ready }: MeasuredNode): string {
  return ready === undefined || ready.addr === "" ? name : `${name} (${ready.addr})`;
}
