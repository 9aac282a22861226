// Volumes move between the preceding release and this version.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "moves", managers: 1, workers: 1 });
const { current, earlier, lab } = mixed;
const fileOn = (node: string): string => `${labNodePaths(lab.lab.name, node).stateDir}/volumes/data/_data/file`;

test("a volume moves from an older worker and back", async () => {
  await earlier("w1", "volume", "create", "data");
  await mixed.upgrade("m1");
  for (const [from, to] of [
    ["w1", "m1"],
    ["m1", "w1"],
  ] as const) {
    const data = randomBytes(8_000_000);
    await writeFile(fileOn(from), data);
    await current("m1", "volume", "move", "data", to);
    assert.ok(data.equals(await readFile(fileOn(to))), `${from} to ${to}`);
  }
});
