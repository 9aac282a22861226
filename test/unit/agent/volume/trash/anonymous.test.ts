// The anonymous volumes of tasks in the trash.

import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  LONG_LIVED_MS,
  PER_MOUNT_KEPT,
  PER_NODE_MAX,
  surplusAnonymous,
} from "../../../../../agent/volume/trash/anonymous.ts";
import { fileSystemNow } from "../../../../../agent/volume/untouched.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { TrashNode, signal } from "./support/node.ts";

/** Longer than a tick of the file system's clock. A container takes longer than that to start. */
const TICK_MS = 12;

test("one goes to the trash only if its task wrote to it, and is restored as a named volume", async (t) => {
  const node = await TrashNode.start(t);
  for (const id of ["reader", "writer"]) {
    const dir = await node.hold(id, {});
    // This is what filling it from an image does.
    writeFileSync(join(dir, "file"), "image");
    await fileSystemNow(join(dir, "../volume.json"));
    await sleep(TICK_MS);
    if (id === "writer") appendFileSync(join(dir, "file"), "+task");
    await node.volumes.forget(id, signal);
  }
  assert.match(node.trash().join(), /^[0-9a-f]{64} removed image\+task$/);
  await (
    await node.stage(node.newest(), "rescued")
  )();
  await node.volumes.reconcile(new Set(), signal);
  assert.deepEqual([node.volumes.named().length, node.read("rescued")], [1, "image+task"]);
});

test("a crash loop leaves only a few, and never displaces that of a task that ran for long", async (t) => {
  const node = await TrashNode.start(t);
  const start = async (id: string): Promise<void> => {
    const dir = await node.hold(id, {});
    await sleep(TICK_MS);
    writeFileSync(join(dir, "file"), id);
  };
  await start("long");
  for (const id of "abcdefg") await start(id);
  await sleep(TICK_MS);
  for (const id of ["a", "b", "long", "c", "d", "e", "f", "g"]) await node.volumes.forget(id, signal);
  await spinUntil(() => node.volumes.trash.list().length <= 2 * PER_MOUNT_KEPT && !node.volumes.trash.isPurging);
  assert.match(node.trash().join(), / long\b/);
});

test("the removal of a service keeps its running task's, and those of all tasks that ran for long", () => {
  const surplusOf = (stepMs: number): readonly string[] => {
    const entries = Array.from({ length: 8 }, (_, index) => ({
      id: String(index),
      removedAtMs: 8 * stepMs,
      record: { createdAtMs: index * stepMs, containerId: "c", slotMount: "db.1 /data" },
    }));
    return surplusAnonymous(entries as never).map(({ id }) => id);
  };
  assert.deepEqual(surplusOf(1_000), ["3", "4"]);
  assert.deepEqual(surplusOf(LONG_LIVED_MS), []);
});

test("all slots together are limited too, and named volumes do not count", () => {
  const entry = (id: number, containerId: string) => ({
    id: String(id),
    removedAtMs: id,
    record: { createdAtMs: 0, containerId, slotMount: `job.${id} /data` },
  });
  const entries = [entry(0, ""), ...Array.from({ length: PER_NODE_MAX + 1 }, (_, index) => entry(index + 1, "c"))];
  assert.deepEqual(surplusAnonymous(entries as never), [entries[1]]);
});
