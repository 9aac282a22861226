// Earlier releases match an object that has any one of a filter's labels. This version's CLI must not make them prune
// that way.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "filter", release: "6356769", managers: 1, workers: 0 });

/** Asserts that volumes and networks with both labels are pruned, and those with only one are kept. */
async function pruneByTwoLabels(command: typeof mixed.current): Promise<void> {
  for (const [noun, create, prune] of [
    ["volume", [], ["-af"]],
    ["network", ["-d", "overlay"], ["-f"]],
  ] as const) {
    await command("m1", noun, "create", ...create, "--label=a", "x-one");
    await command("m1", noun, "create", ...create, "--label=a", "--label=b", "x-both");
    await command("m1", noun, "prune", ...prune, "--filter=label=a", "--filter=label=b");
    assert.equal(await command("m1", noun, "ls", "--filter=name=x-", "--format={{.Name}}"), "x-one\n", noun);
    await command("m1", noun, "rm", "x-one");
  }
}

test("this CLI requires every label with a 0.2.0 daemon", () => pruneByTwoLabels(mixed.current));

test("this daemon requires every label with the 0.2.0 CLI", async () => {
  await mixed.upgrade("m1");
  await pruneByTwoLabels(mixed.earlier);
});
