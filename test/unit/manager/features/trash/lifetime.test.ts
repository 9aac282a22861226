// How volumes enter the managers' trash and when they leave it: reports, the period, purges and full disks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { alerts } from "../../../../../manager/features/trash/alerts.ts";
import { purgeTrash } from "../../../../../manager/features/trash/purge.ts";
import { restartTrashPeriods } from "../../../../../manager/features/state-backup/restore-trash.ts";
import { checkTrashRoom } from "../../../../../manager/mechanisms/trash/items.ts";
import { expendableOn } from "../../../../../manager/mechanisms/trash/pressure.ts";
import { createJob } from "../../../../../manager/mechanisms/volumes/jobs.ts";
import { BackupDestination, BackupState } from "../../../../../proto/gen/backups.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { Remover_Role as Role } from "../../../../../proto/gen/trashed-volumes.ts";
import { User, UserRole } from "../../../../../proto/gen/users.ts";
import { RestoreWork, VolumeJobStatus_State as State } from "../../../../../proto/gen/volume-jobs.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { VolumeCluster } from "../../../../support/clusters/volume-cluster.ts";
import { reportTrash, trashEntry, trashOf } from "../../../../support/manager/trash-reports.ts";

const MINUTE_MS = 60_000;
const DAY_MINUTES = 1_440;

function pass(cluster: VolumeCluster, minutes: number, stepMinutes = 2): void {
  cluster.run();
  for (let left = minutes; left > 0; left -= stepMinutes) {
    cluster.nowMs += Math.min(left, stepMinutes) * MINUTE_MS;
    cluster.run();
  }
}

function withPeriod(minutes: number): VolumeCluster {
  const cluster = new VolumeCluster();
  const stored = cluster.view.clusters.all()[0] ?? assert.fail();
  cluster.commit((tx) =>
    tx.clusters.update({ ...stored, spec: { ...stored.spec, trashPeriodMs: minutes * MINUTE_MS } }),
  );
  reportTrash(cluster, "a", [trashEntry(1, "shop_data")]);
  return cluster;
}

function endJob(cluster: VolumeCluster, state: State): void {
  const [job, ...others] = cluster.view.volumeJobs.all();
  assert.ok(job?.work?.$case === "purge" && others.length === 0);
  cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, state, changedAtMs: tx.atMs } }));
  cluster.run();
}

test("a report changes only its node's items within its page, and skips invalid entries", () => {
  const cluster = new VolumeCluster();
  const entries = [trashEntry(1, "shop_one", { nodeId: "b" }), trashEntry(2, "shop_two"), trashEntry(3, "../etc")];
  for (const node of ["a", "b"]) reportTrash(cluster, node, entries);
  assert.deepEqual(trashOf(cluster), ["a shop_one", "a shop_two", "b shop_one", "b shop_two"]);
  reportTrash(cluster, "a", [], { after: entries[0]?.id ?? "" });
  assert.deepEqual(trashOf(cluster), ["a shop_one", "b shop_one", "b shop_two"]);
  reportTrash(cluster, "c", [trashEntry(1, "x_y", { remover: { author: `\u001B[2J${"x".repeat(999)}` } })]);
  assert.match(cluster.view.trashItems.byNode("c")[0]?.author ?? "", /^\?\[2Jx{251}$/);
  const tooMany = Array.from({ length: 101 }, (_, index) => trashEntry(index, "shop_data"));
  assert.throws(() => reportTrash(cluster, "a", tooMany), { code: "InvalidArgument" });
  cluster.removeNode("b");
  cluster.run();
  assert.deepEqual(trashOf(cluster), ["a shop_one", "c x_y"]);
});

test("a full trash rejects removals in that stack only, and a report can empty it at once", () => {
  const cluster = new VolumeCluster();
  for (let from = 0; from < 1_000; from += 100) {
    const page = Array.from({ length: 100 }, (_, index) => trashEntry(from + index + 1, "shop_data"));
    reportTrash(cluster, "a", page, { after: trashEntry(from, "").id });
  }
  assert.throws(() => checkTrashRoom(cluster.view, "shop"), /the trash is full, with 1000 items of stack shop/);
  checkTrashRoom(cluster.view, "bank");
  reportTrash(cluster, "a", []);
  assert.deepEqual(trashOf(cluster), []);
});

test("a volume is purged after three days, whatever age its node claims, and the job is retried", () => {
  const cluster = new VolumeCluster();
  reportTrash(cluster, "a", [trashEntry(1, "shop_data", { ageMs: 30 * DAY_MINUTES * MINUTE_MS })]);
  pass(cluster, 3 * DAY_MINUTES - 1);
  assert.deepEqual(trashOf(cluster), ["a shop_data"]);
  cluster.lose("a");
  pass(cluster, 1);
  assert.deepEqual([trashOf(cluster), cluster.view.volumeJobs.count()], [["a shop_data purging"], 0]);
  cluster.run();
  assert.equal(cluster.view.volumeJobs.count(), 0);
  cluster.bringBack("a");
  cluster.run();
  endJob(cluster, State.FAILED);
  pass(cluster, 1);
  endJob(cluster, State.SUCCEEDED);
  assert.deepEqual([trashOf(cluster), cluster.view.volumeJobs.count()], [[], 0]);
});

test("neither jumps of the clock nor outages count, and a new leader continues the count", () => {
  const cluster = withPeriod(100);
  pass(cluster, 50);
  pass(cluster, 30 * DAY_MINUTES, 30 * DAY_MINUTES);
  cluster.nowMs -= 60 * DAY_MINUTES * MINUTE_MS;
  cluster.run();
  cluster.loseLeader(10 * DAY_MINUTES * MINUTE_MS, "restarted");
  pass(cluster, 46);
  assert.deepEqual(trashOf(cluster), ["a shop_data"]);
  pass(cluster, 4);
  assert.deepEqual(trashOf(cluster), ["a shop_data purging"]);
});

test("a restored state starts the period again", async () => {
  const cluster = withPeriod(100);
  pass(cluster, 98);
  await restartTrashPeriods(cluster.store);
  cluster.newLeader();
  pass(cluster, 98);
  assert.deepEqual(trashOf(cluster), ["a shop_data"]);
});

test("a purge that names a volume on a node that is down marks nothing", () => {
  const cluster = withPeriod(100);
  reportTrash(cluster, "b", [trashEntry(1, "shop_logs")]);
  cluster.lose("b");
  const itemIds = ["a", "b"].flatMap((node) => cluster.view.trashItems.byNode(node)).map(({ id }) => id);
  assert.throws(() => cluster.commit((tx) => purgeTrash(tx, { itemIds })), /node host-b, which is down/);
  assert.deepEqual(trashOf(cluster), ["a shop_data", "b shop_logs"]);
});

test("a purge needs its job even if the node no longer reports the entry, and names the items that it skips", () => {
  const cluster = withPeriod(100);
  const itemIds = [...cluster.view.trashItems.all().map(({ id }) => id), "merged"];
  assert.deepEqual(
    cluster.commit((tx) => purgeTrash(tx, { itemIds })),
    { skippedIds: ["merged"] },
  );
  reportTrash(cluster, "a", []);
  cluster.run();
  assert.deepEqual(trashOf(cluster), ["a shop_data purging"]);
  endJob(cluster, State.SUCCEEDED);
  assert.deepEqual(trashOf(cluster), []);
});

const alertOf = ({ nowMs, view }: VolumeCluster): string => JSON.stringify(alerts[0]?.find(view, "a", nowMs));
const aged = (number: number, name: string, more = {}) =>
  trashEntry(number, name, { ageMs: (10 - number) * MINUTE_MS, sizeBytes: 100, ...more });

test("on a full disk the alert comes first, and then only as many of the oldest volumes go as needed", () => {
  const cluster = new VolumeCluster();
  const entries = [
    aged(1, "ci_data", { remover: { isDeployer: true } }),
    ...["one", "two", "three"].map((name, index) => aged(index + 2, `shop_${name}`)),
  ];
  reportTrash(cluster, "a", entries);
  assert.equal(alertOf(cluster), '"well"');
  for (const _ of [1, 2]) reportTrash(cluster, "a", entries, { excessBytes: 150 });
  assert.match(alertOf(cluster), /holds 4 volumes \(400B\), and shop_one, shop_two, shop_three will go early/);
  assert.ok(!trashOf(cluster).join().includes("purging"));
  cluster.nowMs += 5_000;
  for (const _ of [1, 2]) reportTrash(cluster, "a", entries, { excessBytes: 150 });
  assert.deepEqual(trashOf(cluster), ["a ci_data", "a shop_one purging", "a shop_three", "a shop_two purging"]);
  reportTrash(cluster, "a", []);
  assert.match(alertOf(cluster), /it has purged shop_one, shop_two early/);
});

test("on a disk that a deployer has used, only a replica whose home is within reach goes early", () => {
  const cluster = new VolumeCluster();
  cluster.changeNode("a", (node) => ({ ...node, usedByDeployer: true }));
  const replica = (number: number, name: string) =>
    aged(number, name, { remover: { removalId: name, role: Role.REPLICA } });
  reportTrash(cluster, "b", [aged(1, "shop_safe", { remover: { removalId: "shop_safe" } })]);
  reportTrash(cluster, "c", [aged(1, "shop_cut", { remover: { removalId: "shop_cut" } })]);
  cluster.lose("c");
  const entries = [aged(1, "bank_only"), replica(2, "shop_last"), replica(3, "shop_cut"), replica(4, "shop_safe")];
  for (const _ of [1, 2, 3]) {
    reportTrash(cluster, "a", entries, { excessBytes: 1e9 });
    cluster.nowMs += 5_000;
  }
  assert.deepEqual(
    trashOf(cluster).filter((line) => line.endsWith("purging")),
    ["a shop_safe purging"],
  );
  assert.match(alertOf(cluster), /none may go early from a disk that deployers have used/);
});

test("a backup lacks the last writes, so it lets nothing go that a deployer removed or could push out", () => {
  const cluster = new VolumeCluster();
  cluster.commit((tx) => {
    tx.backupDestinations.create(withMeta(BackupDestination.fromPartial({ id: "d1", name: "far", repository: {} })));
    const state = { id: "b1", volume: "shop_data", destinationId: "d1", sizeBytes: 1, succeededAtMs: cluster.nowMs };
    tx.backupStates.create(withMeta(BackupState.fromPartial(state)));
  });
  cluster.nowMs += 10 * MINUTE_MS;
  reportTrash(cluster, "a", [aged(1, "shop_data", { remover: { isDeployer: true } })]);
  assert.deepEqual(expendableOn(cluster.view, "a"), []);
  reportTrash(cluster, "a", [aged(2, "shop_data")]);
  assert.equal(expendableOn(cluster.view, "a").length, 1);
  cluster.changeNode("a", (node) => ({ ...node, usedByDeployer: true }));
  assert.deepEqual(expendableOn(cluster.view, "a"), []);
});

test("a deployer guards only the disks that their stacks have used, also after they are gone", () => {
  const cluster = new VolumeCluster();
  const relieved = (): readonly string[] => {
    cluster.run();
    return ["a", "b", "c"].filter((node) => expendableOn(cluster.view, node).length > 0);
  };
  for (const node of ["a", "b", "c"]) reportTrash(cluster, node, [aged(1, "bank_data")]);
  reportTrash(cluster, "a", [aged(1, "bank_data"), aged(2, "shop_data")]);
  assert.deepEqual(relieved(), ["a", "b", "c"]);
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] };
  cluster.commit((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
  assert.deepEqual(relieved(), ["b", "c"]);
  const work = { $case: "restore", value: RestoreWork.create({ stack: "shop" }) } as const;
  cluster.commit((tx) => createJob(tx, { id: "j1", ownerId: "r1", nodeId: "b", volume: "shop_copy", work }));
  assert.deepEqual(relieved(), ["c"]);
  cluster.commit((tx) => tx.users.remove("u1"));
  cluster.newLeader();
  assert.deepEqual(relieved(), ["c"]);
});
