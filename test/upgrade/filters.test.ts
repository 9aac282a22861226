// Earlier releases accept an object that has any label of one filter. This version's command must not make them prune that way.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "filter", release: "6356769", managers: 1, workers: 0 });

/** Of a volume and a network with one of the two labels, and of those with both, only the latter are pruned. */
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

test("this version's command requires every label of a daemon of 0.2.0", () => pruneByTwoLabels(mixed.current));

test("the daemon requires every label for the command of 0.2.0", async () => {
  await mixed.upgrade("m1");
  await pruneByTwoLabels(mixed.earlier);
});
