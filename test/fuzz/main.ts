// `npm run fuzz -- [TARGET...] [--seconds N] [--seed N]` feeds malformed input to our own parsers for a fixed time each.
// It prints every failure with its input, which belongs in a unit test of that parser.

import { randomInt } from "node:crypto";
import { Command } from "commander";
import { wholeNumber } from "../support/whole-number.ts";
import { dockerfile } from "./dockerfile.ts";
import { type Budget, type Outcome, fuzz } from "./mutate.ts";
import { SHIM_TARGETS, fuzzShim } from "./shim.ts";
import { tar } from "./tar.ts";
import { template } from "./template.ts";
import { wal } from "./wal.ts";

const TARGETS = new Map<string, (budget: Budget) => Outcome | Promise<Outcome>>([
  ...SHIM_TARGETS.map((name) => [name, (budget: Budget) => fuzzShim(name, budget)] as const),
  ...Object.entries({ tar, dockerfile, template, wal }).map(
    ([name, target]) => [name, (budget: Budget) => fuzz(target, budget)] as const,
  ),
]);

const known = [...TARGETS.keys()];
const command = new Command("npm run fuzz --")
  .argument("[target...]", known.join(", "))
  .option("--seconds <number>", "Time for each target", (text) => wholeNumber("--seconds", text, 1), 60)
  .option("--seed <number>", "Repeat an earlier run", (text) => wholeNumber("--seed", text, 1), randomInt(1, 2 ** 31))
  .parse();
const budget = command.opts<Budget>();
const chosen = (command.args.length > 0 ? command.args : known).map((name) => ({
  name,
  run: TARGETS.get(name) ?? command.error(`no target "${name}"; there are ${known.join(", ")}`),
}));

console.log(`seed ${budget.seed}, ${budget.seconds} s per target`);
for (const { name, run } of chosen) {
  const { runs, failure = runs > 0 ? undefined : "no input was run" } = await run(budget);
  console.log(`${name}: ${runs} inputs, ${failure === undefined ? "no failure" : `FAILED\n${failure}`}`);
  if (failure !== undefined) process.exitCode = 1;
}
