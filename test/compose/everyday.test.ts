// Sequences of everyday commands lose no write on real daemons. everyday-properties.test.ts runs many more on a model.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { EXAMPLES } from "../support/everyday/examples.ts";
import { PLAIN_IMAGE, MOUNTS, VOLUME_IMAGE } from "../support/everyday/mounts.ts";
import { play } from "../support/everyday/play.ts";
import { LabTestbed, separateDisks } from "./support/lab-testbed.ts";

const lab = await openTestLab({ name: "daily", workers: 2 });
await separateDisks(lab);
await lab.run("create", "--name", "base", PLAIN_IMAGE);
await lab.run("commit", "--change", `VOLUME ${MOUNTS["image's VOLUME"].target}`, "base", VOLUME_IMAGE);

for (const [title, sequence] of Object.entries(EXAMPLES))
  test(`${title} keeps its data`, async (t) => {
    const journal = mkdtempSync("/dev/shm/everyday-");
    t.after(() => rmSync(journal, { recursive: true }));
    const occurred = await play(sequence, new LabTestbed(lab, { name: sequence.tool, journal }));
    t.diagnostic(occurred.filter((what) => !what.endsWith("inherited")).join(", "));
    for (const mount of sequence.mounts) assert.ok(occurred.includes(`${mount} inherited`), mount);
  });
