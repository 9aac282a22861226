// `npm run bench -- NAME [--json] [--against COMMIT [--rounds N]]` runs one benchmark and prints its rows. With --json,
// the last line has the rows as JSON. A row compares tsswarm with a peer measured in the same run, and has no ratio if
// there is no peer. With --against, the peer is that commit.

import { readdirSync } from "node:fs";
import { Command, InvalidArgumentError } from "commander";
import { benchAgainst } from "./support/against.ts";
import { interruptible } from "./support/interrupt.ts";
import type { BenchRow } from "./support/row.ts";

/** The named export of every benchmark. */
export type Bench = (signal: AbortSignal) => Promise<readonly BenchRow[]>;

const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith(".ts") && file !== "main.ts")
  .map((file) => file.slice(0, -".ts".length));
const command = new Command("npm run bench --")
  .argument("[name]", names.join(", "))
  .option("--json", "Print the rows as JSON on the last line")
  .option("--against <commit>", "Alternate with the same benchmark of this commit, and compare")
  .option("--rounds <number>", "Runs of each side with --against", parseRounds, 5)
  .parse();
const [name = ""] = command.args;
const { json, against, rounds } = command.opts<{ json?: boolean; against?: string; rounds: number }>();
if (!names.includes(name)) command.error(`no benchmark "${name}"; there are ${names.join(", ")}`);
const { bench, parts = [name] } = (await import(`./${name}.ts`)) as { bench: Bench; parts?: readonly string[] };
const timeout = AbortSignal.timeout(3_600_000);
const rows = await interruptible((signal) =>
  against === undefined
    ? bench(AbortSignal.any([signal, timeout]))
    : benchAgainst({ parts, commit: against, rounds }, signal),
);
const unmeasured = rows.filter((row) => row.runs < 1 || !Number.isFinite(row.ours) || !Number.isFinite(row.peer ?? 0));
if (rows.length === 0 || unmeasured.length > 0)
  command.error(`${name} has not measured ${unmeasured.map((row) => row.what).join(", ") || "anything"}`);
for (const row of rows) {
  const peer =
    row.peer === undefined ? "" : `  ${row.peer_name ?? "peer"} ${row.peer} ${row.unit}  ratio ${row.ratio ?? "-"}`;
  const range = row.range === undefined ? "" : `, ratios from ${row.range.join(" to ")}`;
  console.log(`${row.what}: ${row.ours} ${row.unit}${peer}  (${row.runs} runs${range})`);
}
if (json === true) console.log(JSON.stringify({ name, rows }));
process.exit(0);

function parseRounds(text: string): number {
  if (/^[1-9]\d?$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a number from 1 to 99.");
}
