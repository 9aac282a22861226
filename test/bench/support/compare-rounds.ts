// Alternates two versions of a benchmark and compares them round by round, so that a slow period affects both.

import type { BenchRow } from "./row.ts";
import { median, ratioOf, rounded } from "./statistics.ts";

type Run = () => Promise<readonly BenchRow[]>;

interface Pair {
  readonly ours: number;
  readonly peer: number;
}

/**
 * The ratio is the median of the rounds' ratios. A row that has its own peer is also compared relative to that peer,
 * which cancels more noise. A row that the other version lacks has no peer.
 */
export async function compareRounds(options: {
  readonly ours: Run;
  readonly other: Run;
  readonly otherName: string;
  readonly rounds: number;
}): Promise<readonly BenchRow[]> {
  const results = new Map<string, { readonly row: BenchRow; readonly values: number[]; readonly pairs: Pair[] }>();
  for (let round = 0; round < options.rounds; round += 1) {
    const first = round % 2 === 0 ? await options.other() : undefined;
    const ours = withRelative(await options.ours());
    const others = withRelative(first ?? (await options.other()));
    for (const row of ours) {
      const result = results.get(row.what) ?? { row, values: [], pairs: [] };
      results.set(row.what, result);
      result.values.push(row.ours);
      const other = others.find(({ what, unit }) => what === row.what && unit === row.unit);
      if (other !== undefined) result.pairs.push({ ours: row.ours, peer: other.ours });
    }
  }
  if ([...results.values()].every(({ pairs }) => pairs.length === 0))
    throw new Error(`${options.otherName} measures none of the same rows, so there is nothing to compare`);
  return [...results.values()].map(({ row: { what, unit }, values, pairs }) => {
    const row = { what, unit, ours: rounded(median(values)), runs: values.length };
    if (pairs.length === 0) return row;
    const compared = { ...row, peer: rounded(median(pairs.map(({ peer }) => peer))), peer_name: options.otherName };
    const ratios = pairs.map(ratioOf);
    // A count of failures is usually 0 on both sides.
    if (!ratios.every(Number.isFinite)) return compared;
    return { ...compared, ratio: median(ratios), range: [Math.min(...ratios), Math.max(...ratios)] };
  });
}

/** A measurement with several peers has a row for each. */
function withRelative(rows: readonly BenchRow[]): readonly BenchRow[] {
  return rows.flatMap((row) => {
    const same = rows.filter(({ what }) => what === row.what);
    const what = `${row.what}, relative${same.length > 1 ? ` to ${row.peer_name ?? "peer"}` : ""}`;
    const relative = row.ratio === undefined ? [] : [{ what, unit: "x", ours: row.ratio, runs: row.runs }];
    return row === same[0] ? [row, ...relative] : relative;
  });
}
