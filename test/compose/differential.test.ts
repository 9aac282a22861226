// Each sample project looks the same from inside under Docker Compose on one host and under `up` on three nodes. So
// does a project after each step of a generated sequence. TSSWARM_TEST_RUNS sets the number of seeds, TSSWARM_TEST_SEED
// the first, and TSSWARM_TEST_OPERATIONS the rounds of each.

import assert from "node:assert/strict";
import { after, suite, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { startDockerd } from "../docker/support/dockerd.ts";
import { numberInEnv } from "../support/whole-number.ts";
import { LOADING_SAMPLES } from "./samples/loading.ts";
import { MOUNT_SAMPLES } from "./samples/mounts.ts";
import { NETWORK_SAMPLES } from "./samples/networks.ts";
import { underCompose, underUp } from "./support/observe.ts";
import { playSequence } from "./support/sequence.ts";

const FIRST_SEED = numberInEnv("TSSWARM_TEST_SEED") ?? 1;
const RUNS = numberInEnv("TSSWARM_TEST_RUNS", 1) ?? 1;
const ROUNDS = numberInEnv("TSSWARM_TEST_OPERATIONS", 1) ?? 3;

const dockerd = await startDockerd({ hasFirewall: true });
after(() => dockerd.stop());
const lab = await openTestLab({ name: "same", workers: 2 });

suite("as under Docker Compose", { concurrency: 4 }, () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++)
    test(`the sequence of seed ${seed} deploys edits and keeps writes`, () =>
      playSequence({ lab, dockerd, seed, rounds: ROUNDS }));
  for (const sample of [...NETWORK_SAMPLES, ...MOUNT_SAMPLES, ...LOADING_SAMPLES])
    test(sample.title, async () => {
      const expected = await underCompose(sample, dockerd, lab.scratch);
      assert.deepEqual(await underUp(sample, lab), expected);
    });
});
