// Tests listing labs while another command removes one.

import assert from "node:assert/strict";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { labDir, listLabs, planLab, saveLab } from "../../deploy/lab/lab.ts";
import { labDown } from "../../deploy/lab/up-down.ts";
import { bound } from "./support/timeouts.ts";

const plan = (name: string) => planLab({ name: `t${process.pid}-${name}`, managers: 1, workers: 0, nowMs: 0 });

test("lists the other labs if one is removed just before it is read", async (t) => {
  const [kept, removed] = [plan("kept"), plan("gone")];
  for (const lab of [kept, removed]) t.after(() => labDown(lab, bound()));
  await saveLab(kept);
  await saveLab(removed);
  const { readFile } = fs;
  t.mock.method(fs, "readFile", async (file: string, encoding: "utf8") => {
    if (file === `${labDir(removed.name)}/lab.json`) await fs.rm(file);
    return readFile(file, encoding);
  });
  syncBuiltinESMExports();

  const names = (await listLabs()).map(({ name }) => name);
  assert.deepEqual([names.includes(kept.name), names.includes(removed.name)], [true, false]);
});
