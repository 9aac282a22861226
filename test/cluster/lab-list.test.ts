// Tests listing labs while another command removes one.

import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { test } from "node:test";
import { labDir, listLabs, planLab, saveLab } from "../../deploy/lab/lab.ts";
import { labDown } from "../../deploy/lab/up-down.ts";
import { bound } from "./support/timeouts.ts";

const plan = (name: string) => planLab({ name: `t${process.pid}-${name}`, managers: 1, workers: 0, nowMs: 0 });

test("lists the other labs while one is being removed", async (t) => {
  const [kept, removed] = [plan("kept"), plan("gone")];
  for (const lab of [kept, removed]) t.after(() => labDown(lab, bound()));
  await saveLab(kept);
  for (let round = 0; round < 200; round += 1) {
    await saveLab(removed);
    const [labs] = await Promise.all([listLabs(), rm(`${labDir(removed.name)}/lab.json`)]);
    assert.ok(labs.some(({ name }) => name === kept.name));
  }
});
