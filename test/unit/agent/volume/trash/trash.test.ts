// What goes to a node's trash, and how it is purged and restored, also across crashes.

import assert from "node:assert/strict";
import { linkSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { expireEntries } from "../../../../../agent/volume/trash/expiry.ts";
import { TrashReporter } from "../../../../../agent/volume/trash/reporter.ts";
import { excessBytes } from "../../../../../agent/volume/trash/usage.ts";
import { systemClock as clock } from "../../../../../proto/base/clock.ts";
import { preconditionError } from "../../../../../proto/base/errors.ts";
import { Remover, Remover_Role as Role, type ReportTrashRequest } from "../../../../../proto/gen/trashed-volumes.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { TRASH_PERIOD_DEFAULT_MS } from "../../../../../proto/model/trash.ts";
import { CALL, TrashNode, signal } from "./support/node.ts";

const remove = (node: TrashNode, name: string): Promise<unknown> => node.local.removeVolume({ name }, CALL);
const purge = (node: TrashNode, entryId: string): Promise<void> =>
  node.job({ work: { $case: "purge", value: { entryId } } });

test("empty volumes, expiring stacks, standalone containers and nodes outside a cluster are exempt", async (t) => {
  const node = await TrashNode.start(t);
  const use = async (name: string, ...containers: string[]): Promise<void> => {
    for (const id of containers) {
      if (id === "standalone") node.volumes.keep({ containerId: id, task: id, volumes: [name], hasEnded: true });
      await node.hold(id, { name });
      await node.volumes.forget(id, signal);
    }
    node.write(name, "x");
    await node.restart();
    await remove(node, name);
  };
  await node.volumes.create({ name: "empty", driver: "", labels: {}, options: {} }, signal);
  await remove(node, "empty");
  await node.fill("preview", "x");
  await node.job({ volume: "preview", work: { $case: "remove", value: { skipsTrash: true } } });
  await use("own", "standalone");
  await node.fill("created", "x");
  await use("created", "standalone");
  assert.deepEqual(node.trash(), []);
  await use("later", "standalone", "task");
  await node.fill("earlier", "x");
  await use("earlier", "task", "standalone");
  node.isMember = false;
  await use("outside", "task");
  assert.deepEqual(node.trash(), ["later removed x", "earlier removed x"]);
  assert.deepEqual(node.volumes.list(), []);
});

test("a retired copy is pruned for good only if its successor is known to exist, and it has not diverged", async (t) => {
  const node = await TrashNode.start(t);
  for (const name of ["moved", "orphan", "diverged"]) {
    await node.fill(name, "12345");
    await node.volumes.copies.seal(name, 0, signal);
    await node.volumes.copies.retire(name, { lineage: "l", epoch: 1, diverged: name === "diverged" }, signal);
  }
  node.superseded = ["moved", "diverged"];
  assert.deepEqual(await Array.fromAsync(node.local.pruneVolumes({ all: true, filters: [] }, CALL)), [
    { name: "moved", sizeBytes: 5 },
    { name: "orphan", sizeBytes: 0, isTrashed: true },
  ]);
  await remove(node, "diverged");
  assert.deepEqual(node.trash(), ["orphan removed 12345", "diverged removed 12345"]);
  await (
    await node.stage(node.newest(), "diverged")
  )();
  assert.match(await node.hold("task", { name: "diverged" }), /diverged\/_data$/);
});

test("a restore never overwrites unless it is told to, and then trashes what it replaces", async (t) => {
  const node = await TrashNode.start(t);
  await node.fill("data", "old", { [STACK_LABEL]: "shop", app: "db" });
  await remove(node, "data");
  const id = node.newest();
  const late = await node.stage(id, "data");
  await node.fill("data", "new");
  await assert.rejects(late(), /already has a volume data/);
  await assert.rejects(node.stage(id, "data"), /already has a volume data/);
  await assert.rejects(node.stage(id, "other", { stack: "blog" }), /does not belong to stack blog/);
  await node.volumes.staging.keepOnly(new Set(), signal);
  await node.restart();
  assert.deepEqual(node.trash(), ["data removed old"]);
  const activate = await node.stage(id, "data", { overwrite: true });
  await node.restart();
  for (let time = 0; time < 2; time += 1) await activate();
  assert.deepEqual([node.read("data"), node.trash()], ["old", ["data replaced new"]]);
  assert.deepEqual(node.volumes.get("data").labels, { [STACK_LABEL]: "shop", app: "db" });
  assert.deepEqual(node.volumes.removals(), []);
  await (
    await node.stage(node.newest(), "other")
  )();
  await remove(node, "other");
  await node.restart();
  assert.deepEqual(node.trash(), ["other removed new"]);
});

test("of a purge and a restore, exactly one wins", async (t) => {
  const node = await TrashNode.start(t);
  await node.fill("data", "old");
  await remove(node, "data");
  let id = node.newest();
  await (
    await node.stage(id, "data")
  )();
  await purge(node, id);
  assert.equal(node.read("data"), "old");
  await remove(node, "data");
  id = node.newest();
  const activate = await node.stage(id, "data");
  const outcomes = await Promise.allSettled([node.volumes.trash.purge(id, signal), activate()]);
  assert.match(String(outcomes[1].status === "rejected" && outcomes[1].reason), /no longer in the trash/);
  assert.deepEqual(node.volumes.list(), []);
  for (const name of [".trash", ".tmp"]) assert.deepEqual(readdirSync(join(node.dir, name)), []);
});

test("a crash in a removal, a restore or a replacement loses nothing", async (t) => {
  const node = await TrashNode.start(t);
  await node.fill("data", "old");
  linkSync(join(node.dir, "data/volume.json"), join(node.dir, ".removed/data"));
  await node.restart();
  assert.deepEqual([node.read("data"), node.volumes.removals()], ["old", []]);

  renameSync(join(node.dir, "data"), join(node.dir, ".staged/job.old"));
  await node.restart();
  await remove(node, "data");
  await assert.rejects(
    node.volumes.trash.restore({ id: node.newest(), to: "" }, ({ path, record }) => {
      rmSync(join(path, "volume.json"));
      writeFileSync(join(path, "volume.json"), JSON.stringify({ ...record, name: "other" }));
      throw new Error("crash");
    }),
    /crash/,
  );
  await node.fill("data", "second");
  renameSync(join(node.dir, "data"), join(node.dir, ".staged/job.old"));
  mkdirSync(join(node.dir, "data"));
  await node.restart();
  assert.deepEqual(node.trash(), ["data removed old", "data replaced second"]);
});

test("reports are complete pages, name the remover, and are repeated until they are stored", async (t) => {
  const node = await TrashNode.start(t);
  const remover = Remover.create({
    author: "é".repeat(200),
    isDeployer: true,
    removalId: "r".repeat(25),
    role: Role.STALE,
  });
  for (let count = 0; count < 101; count += 1) {
    await node.fill("data", "x", { [STACK_LABEL]: "shop" });
    await node.volumes.remove("data", signal, { remover });
  }
  await node.restart();
  await node.volumes.trashBytes(signal);
  const requests: ReportTrashRequest[] = [];
  let isOld = true;
  const reportTrash = (request: ReportTrashRequest) =>
    isOld ? Promise.reject(preconditionError("unknown call")) : Promise.resolve({ stored: requests.push(request) > 0 });
  const reporter = new TrashReporter({ leader: { reportTrash }, sessionId: "s", volumes: node.volumes, clock });
  await reporter.report(signal);
  isOld = false;
  for (let time = 0; time < 2; time += 1) await reporter.report(signal);
  const ids = node.volumes.trash.list().map(({ id }) => id);
  assert.deepEqual(
    requests.map(({ after, entries, through }) => [after, entries.length, through]),
    [
      ["", 100, ids.toSorted()[99]],
      [ids.toSorted()[99], 1, ""],
    ],
  );
  const { name, stack, volume } = requests[1]?.entries[0] ?? {};
  assert.deepEqual([name, stack, volume?.remover], ["data", "shop", { ...remover, author: "é".repeat(50) }]);
  assert.ok((volume?.sizeBytes ?? 0) > 0);

  await expireEntries(node.volumes.trash, clock.now() + TRASH_PERIOD_DEFAULT_MS - 60_000, signal);
  assert.equal(node.trash().length, 101);
  await expireEntries(node.volumes.trash, clock.now() + TRASH_PERIOD_DEFAULT_MS, signal);
  await reporter.report(signal);
  assert.deepEqual(requests.at(-1), { sessionId: "s", entries: [], after: "", through: "", excessBytes: 0 });
});

test("space is requested only well after new volumes are rejected, and never enough to admit them", () => {
  const at = (used: number, ffree = 100): number =>
    excessBytes({ blocks: 100, bfree: 100 - used, bavail: 100 - used, bsize: 10, files: 100, ffree });
  assert.deepEqual([at(90), at(94), at(95), at(100), at(10, 5)], [0, 0, 20, 70, 1]);
});
