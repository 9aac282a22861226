// Measures rivals in the same rounds, so that a machine that is slow for a while is so for both.

import type { BenchRow } from "../main.ts";
import { median, ratioOf, rounded } from "./statistics.ts";

/** Ours, then the peer; round 0 warms up. */
export async function inTurns(
  row: Pick<BenchRow, "what" | "peer_name" | "runs">,
  rivals: readonly ((round: number) => Promise<number>)[],
): Promise<BenchRow> {
  const times = rivals.map((): number[] => []);
  for (let round = 0; round <= row.runs; round++)
    for (const [index, rival] of rivals.entries()) times[index]?.push(await rival(round));
  const [ours = NaN, peer] = times.map((each) => rounded(median(each.slice(1))));
  return { ...row, unit: "ms", ours, ...(peer === undefined ? {} : { peer, ratio: ratioOf({ ours, peer }) }) };
}
