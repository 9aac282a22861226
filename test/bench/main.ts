// `npm run bench -- NAME [--json]` runs one benchmark and prints its rows as a table. With --json, the last line has
// the rows as JSON. A row compares tsswarm with a peer measured in the same run, and has no ratio if there is no peer.

import { readdirSync } from "node:fs";

export interface BenchRow {
  readonly what: string;
  readonly unit: string;
  readonly ours: number;
  readonly peer?: number;
  readonly peer_name?: string;
  /** ours / peer. */
  readonly ratio?: number;
  readonly runs: number;
}

/** The named export of every benchmark. */
export type Bench = (signal: AbortSignal) => Promise<readonly BenchRow[]>;

const words = process.argv.slice(2);
const [name] = words.filter((word) => !word.startsWith("--"));
const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith(".ts") && file !== "main.ts")
  .map((file) => file.slice(0, -".ts".length));
if (name === undefined || !names.includes(name)) {
  console.error(`no benchmark "${name ?? ""}"; there are ${names.join(", ")}`);
  process.exit(1);
}
const { bench } = (await import(`./${name}.ts`)) as { readonly bench: Bench };
const rows = await bench(AbortSignal.timeout(1_800_000));
const unmeasured = rows.filter((row) => row.runs < 1 || !Number.isFinite(row.ours) || !Number.isFinite(row.peer ?? 0));
if (rows.length === 0 || unmeasured.length > 0) {
  console.error(`${name} has not measured ${unmeasured.map((row) => row.what).join(", ") || "anything"}`);
  process.exit(1);
}
for (const row of rows) {
  const peer =
    row.peer === undefined ? "" : `  ${row.peer_name ?? "peer"} ${row.peer} ${row.unit}  ratio ${row.ratio ?? "-"}`;
  console.log(`${row.what}: ${row.ours} ${row.unit}${peer}  (${row.runs} runs)`);
}
if (words.includes("--json")) console.log(JSON.stringify({ name, rows }));
process.exit(0);
