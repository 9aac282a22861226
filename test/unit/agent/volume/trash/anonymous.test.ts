// The anonymous volumes of tasks in the trash.

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  LONGEST_KEPT,
  LONG_LIVED_MS,
  MERGED_MAX,
  NEWEST_KEPT,
  QUIET_MS,
  UNMERGED_MAX,
  nextToMerge,
  surplusAttempts,
} from "../../../../../agent/volume/trash/anonymous.ts";
import type { Trashed } from "../../../../../agent/volume/trash/entry.ts";
import { fileSystemNow } from "../../../../../agent/volume/untouched.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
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

async function startTasks(node: TrashNode, ids: readonly string[], stack?: string): Promise<void> {
  const dirs = await Promise.all(ids.map((id) => node.hold(id, { stack })));
  await sleep(TICK_MS);
  for (const [index, dir] of dirs.entries()) writeFileSync(join(dir, "file"), ids[index] ?? "");
}

const numbered = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}${at}`);
const contents = (node: TrashNode): string[] => node.trash().flatMap((line) => line.split(" ").slice(2));

test("a crash loop leaves only a few, also across a restart, and displaces none that a command removed", async (t) => {
  const node = await TrashNode.start(t);
  const [stopped, crashed] = [numbered("stopped", 10), numbered("crashed", 12)];
  await startTasks(node, [...stopped, "earlier", ...crashed]);
  for (const id of stopped) await node.volumes.forget(id, signal);
  await node.volumes.forget("earlier", signal, "service-1");
  for (const [index, id] of crashed.entries()) {
    if (index === NEWEST_KEPT) await node.restart();
    await node.volumes.forget(id, signal, "service-2");
  }
  const { trash } = node.volumes;
  await spinUntil(() => trash.list().length <= stopped.length + 1 + NEWEST_KEPT + LONGEST_KEPT && !trash.isPurging);
  assert.deepEqual(contents(node).slice(0, stopped.length + 1), [...stopped, "earlier"]);
});

test("many stopped tasks lose nothing: the oldest of the stack with the most are merged, and can be restored", async (t) => {
  const node = await TrashNode.start(t);
  const ids = numbered("churn", UNMERGED_MAX);
  await startTasks(node, ["real"], "bank");
  await startTasks(node, ids, "shop");
  for (const id of ["real", ...ids]) await node.volumes.forget(id, signal);
  const { trash } = node.volumes;
  await spinUntil(() => trash.list().length === UNMERGED_MAX - MERGED_MAX + 2 && !trash.isPurging);
  assert.deepEqual(contents(node).sort(), [...ids, "real"].sort());
  assert.match(node.trash()[0] ?? "", / removed real$/);
  const { labels, name } = trash.find(node.newest()).record;
  assert.deepEqual([name.split(".")[0], labels], ["shop_anonymous", { [STACK_LABEL]: "shop" }]);
  await (
    await node.stage(node.newest(), name)
  )();
  const dirs = readdirSync(node.volumes.dirOf(name));
  assert.equal(dirs.filter((dir) => /^web\.1_data\.[0-9a-f]{12}$/.test(dir)).length, MERGED_MAX);
});

test("a purge reaches the data of a merged entry, and an entry that cannot be linked is left out", async (t) => {
  const node = await TrashNode.start(t);
  const ids = numbered("churn", UNMERGED_MAX + 1);
  await startTasks(node, ids, "shop");
  for (const id of ids.slice(0, -1)) await node.volumes.forget(id, signal);
  const [deep = assert.fail(), ...others] = node.volumes.trash.list();
  mkdirSync(join(deep.path, "_data", "d/".repeat(501)), { recursive: true });
  const purge = (entryId = ""): Promise<void> => node.job({ work: { $case: "purge", value: { entryId } } });
  const parts = others.slice(0, MERGED_MAX - 1).map(({ id }) => id);
  await node.volumes.forget(ids.at(-1) ?? "", signal);
  // The merge has begun.
  await purge(parts[0]);
  assert.equal(node.volumes.trash.list().length, ids.length - parts.length + 1);
  assert.deepEqual(contents(node).sort(), ids.toSpliced(1, 1).sort());
  await node.restart();
  for (const id of parts) await purge(id);
  assert.deepEqual(contents(node), ids.toSpliced(1, parts.length));
  assert.equal(node.volumes.trash.list().length, ids.length - parts.length);
});

/** Each is removed after `lifetimeMs`, one millisecond after the one before. */
function attempts(length: number, { lifetimeMs = 1_000, slots = 1 } = {}): readonly Trashed[] {
  return Array.from({ length }, (_, at) => ({
    id: String(at),
    path: "",
    cause: "removed",
    attemptOf: "service-1",
    removedAtMs: at + lifetimeMs,
    record: { name: "", labels: {}, options: {}, createdAtMs: at, containerId: "c", slotMount: `db.${at % slots} /d` },
  }));
}

test("a slot keeps its newest and longest-lived attempts and all that ran for long, whatever other slots do", () => {
  assert.deepEqual(
    surplusAttempts(attempts(10)).map(({ id }) => id),
    ["4", "3"],
  );
  assert.deepEqual(surplusAttempts(attempts(10, { lifetimeMs: LONG_LIVED_MS })), []);
  assert.deepEqual(surplusAttempts(attempts(1_000, { slots: 1_000 })), []);
});

test("the attempts of a crash loop are merged only once it has ended", () => {
  const entries = attempts(2 * UNMERGED_MAX, { slots: UNMERGED_MAX });
  assert.deepEqual(nextToMerge(entries), []);
  const later = attempts(1, { lifetimeMs: 2 * QUIET_MS }).map((each) => ({ ...each, attemptOf: undefined }));
  assert.deepEqual(nextToMerge([...entries, ...later]), entries.slice(0, MERGED_MAX));
});
