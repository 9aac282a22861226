// Random sequences of everyday commands, over every kind of writable mount, on modelled nodes.

import assert from "node:assert/strict";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { EXAMPLES } from "../../../support/everyday/examples.ts";
import { ModelTestbed } from "../../../support/everyday/model/testbed.ts";
import { MOUNT_NAMES } from "../../../support/everyday/mounts.ts";
import { play } from "../../../support/everyday/play.ts";
import { COMMANDS, type Sequence, sequencesWith } from "../../../support/everyday/sequences.ts";
import { fc } from "../../../support/fast-check.ts";
import { numberInEnv } from "../../../support/whole-number.ts";

/** For each kind of mount. */
const RUNS = numberInEnv("TSSWARM_TEST_RUNS", 1) ?? 6;
const SEED = numberInEnv("TSSWARM_TEST_SEED") ?? 1;
const EXPECTED = [
  ...MOUNT_NAMES.map((mount) => `${mount} inherited`),
  ...COMMANDS.filter((command) => !/^(bad update|copy)/.test(command)).map((command) => `${command} succeeded`),
  ...["scale", "bad update", "drain", "run with volumes", "copy the command"].map((command) => `${command} failed`),
];

test("whatever a task wrote is visible to its successor, and a rejected command changes nothing", async (t) => {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), "everyday-")));
  t.after(() => rmSync(dir, { recursive: true }));
  const occurred: string[] = [];
  const check = async (sequence: Sequence, seed: number): Promise<void> => {
    occurred.push(...(await play(sequence, new ModelTestbed(join(dir, "shop"), seed))));
  };
  for (const sequence of Object.values(EXAMPLES)) await check(sequence, SEED);
  for (const [index, mount] of MOUNT_NAMES.entries())
    await fc.assert(fc.property(sequencesWith(mount), fc.noShrink(fc.nat()), check), {
      numRuns: RUNS,
      seed: SEED * MOUNT_NAMES.length + index,
      plugins: [fc.unbiased()],
    });
  const counts = Map.groupBy(occurred.sort(), (what) => what);
  t.diagnostic([...counts].map(([what, { length }]) => `${what}: ${length}`).join(", "));
  assert.deepEqual(
    EXPECTED.filter((what) => !counts.has(what)),
    [],
    "these never occurred",
  );
});
