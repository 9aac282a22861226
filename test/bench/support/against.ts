// Runs a benchmark against an earlier commit. Each side runs its own benchmark code in its own checkout, because many
// benchmarks import the sources.

import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkOut, resolveCommit, runIn } from "../../releases/build.ts";
import { ROOT } from "../../support/source-tree.ts";
import { compareRounds } from "./compare-rounds.ts";
import type { BenchRow } from "./row.ts";

const RUN_MS_MAX = 3_700_000;

/** Each of the `parts` is a benchmark. They alternate separately, so that the compared runs are close in time. */
export async function benchAgainst(
  options: {
    readonly parts: readonly string[];
    readonly commit: string;
    readonly rounds: number;
  },
  signal: AbortSignal,
): Promise<readonly BenchRow[]> {
  const { parts, commit, rounds } = options;
  const limits = { signal, timeoutMs: RUN_MS_MAX };
  const id = await resolveCommit(commit);
  const checkout = await mkdtemp(join(tmpdir(), "tsswarm-bench-"));
  try {
    await checkOut(id, checkout);
    const missing = parts.find((part) => !existsSync(join(checkout, "test/bench", `${part}.ts`)));
    if (missing !== undefined) throw new Error(`${commit} has no benchmark "${missing}"`);
    console.error(`building ${commit}`);
    await runIn(checkout, ["npm", "run", "prebench"], limits);
    const rows: BenchRow[] = [];
    for (const part of parts) {
      const runOf = (root: string) => async (): Promise<readonly BenchRow[]> => {
        console.error(`running ${part} of ${root === ROOT ? "this checkout" : commit}`);
        const output = await runIn(root, ["node", "test/bench/main.ts", part, "--json"], limits);
        return (JSON.parse(output.trimEnd().split("\n").at(-1) ?? "") as { rows: readonly BenchRow[] }).rows;
      };
      rows.push(...(await compareRounds({ ours: runOf(ROOT), other: runOf(checkout), otherName: commit, rounds })));
    }
    return rows;
  } finally {
    await rm(checkout, { recursive: true, force: true });
  }
}
