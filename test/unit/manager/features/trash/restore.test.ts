// Which volumes a name restores from the trash, what a deployer may do with it, and which removals go there.

import assert from "node:assert/strict";
import { test } from "node:test";
import { volumeTotal } from "../../../../../manager/lifecycle/users/quotas/total.ts";
import { Review } from "../../../../../manager/control/deployer/review.ts";
import { endVolumeRestore } from "../../../../../manager/mechanisms/volumes/backups/restores.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { RestoreTrashRequest } from "../../../../../proto/gen/trash-control.ts";
import { Remover_Role as Role } from "../../../../../proto/gen/trashed-volumes.ts";
import { normalizeCluster } from "../../../../../proto/model/objects.ts";
import { DIRECTORY_LABEL } from "../../../../../proto/model/volume/directory.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { local } from "../../../../support/clusters/volume-cluster.ts";
import { reportTrash, trashEntry, trashOf } from "../../../../support/manager/trash-reports.ts";
import { putCopy } from "../../../../support/manager/volume-state.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { Bench, SHOP, assertDenied, replicas, service } from "../../control/users/deployer/support/bench.ts";

const GIB = 2 ** 30;
const SEED = { subpath: "files", digest: `sha256:${"a".repeat(64)}`, files: { path: "./files", stack: "shop" } };

/** Returns each restore as "VOLUME NODE ENTRY". */
async function restore(bench: Bench, request: Partial<RestoreTrashRequest>, as = bench.control): Promise<string[]> {
  const { restores } = await as.restoreTrash(RestoreTrashRequest.create(request), LOCAL);
  return restores.map(({ nodeId, source, volume }) => `${volume} ${nodeId} ${Number(source?.data?.value)}`).sort();
}

function endRestores({ fake }: Bench, error: string): void {
  for (const each of fake.view.volumeRestores.all().filter(({ phase }) => phase === 0))
    fake.commit((tx) => endVolumeRestore(tx, each, { error, now: tx.atMs }));
  fake.run();
}

test("a name selects the newest volume, a stack's name each of its volumes, and an ID any", async () => {
  const bench = await Bench.open();
  const entries = [trashEntry(1, "shop_data", { ageMs: 9 }), trashEntry(2, "shop_data"), trashEntry(3, "shop_logs")];
  reportTrash(bench.fake, "n1", entries);
  assert.deepEqual(await restore(bench, { ref: "shop_data" }), ["shop_data n1 2"]);
  await assert.rejects(restore(bench, { ref: "shop_data", target: "copy" }), /already being restored as shop_data/);
  endRestores(bench, "cancelled");
  await assert.rejects(restore(bench, { ref: "shop", target: "copy" }), /several volumes/);
  assert.deepEqual(await restore(bench, { ref: "shop" }), ["shop_data n1 2", "shop_logs n1 3"]);
  const { rows } = await collectPages(bench.control.listTrash({ ref: "shop_data" }, LOCAL));
  assert.deepEqual(await restore(bench, { ref: rows[1]?.id.slice(0, 12) ?? "", target: "old" }), ["old n1 1"]);
  await assert.rejects(restore(bench, { ref: "shpo" }), { code: "NotFound" });
});

test("a name that is taken on any node is never overwritten unasked", async () => {
  const bench = await Bench.open();
  reportTrash(bench.fake, "n1", [trashEntry(1, "shop_data")]);
  await putCopy(bench.fake.store, "n2.shop_data", { hasData: false });
  await assert.rejects(restore(bench, { ref: "shop" }), /exists on host-n2: .*--as NAME.*--trash \w{12} --overwrite/);
  assert.equal(bench.fake.view.volumeRestores.count(), 0);
});

test("each node's own copy returns, and the replicas go only once their home has", async () => {
  const bench = await Bench.open();
  for (const [node, role] of Object.entries({ n1: Role.REPLICA, n2: Role.CURRENT, n3: Role.CURRENT }))
    reportTrash(bench.fake, node, [
      trashEntry(1, "shop_data", { sizeBytes: 1_000, remover: { removalId: "r", role } }),
    ]);
  const format = "{{.Name}} {{.Kind}} {{.Size}} {{.Expires}} {{.Reachable}}";
  const setup = { control: bench.client, now: bench.fake.nowMs };
  const { out } = await runCommand(["trash", "ls", "--format", format, "--filter", "node=host-n1"], setup);
  assert.equal(out, "shop_data volume 3kB in 3 days true\n");
  for (const error of ["cancelled", ""]) {
    assert.ok(!trashOf(bench.fake).join().includes("purging"));
    assert.deepEqual(await restore(bench, { ref: "shop_data" }), ["shop_data n2 1", "shop_data n3 1"]);
    endRestores(bench, error);
  }
  assert.deepEqual(trashOf(bench.fake), ["n1 shop_data purging", "n2 shop_data", "n3 shop_data"]);
});

test("a deployer restores only their stacks' volumes, into their stacks, and each counts once", async () => {
  const bench = await Bench.open();
  bench.limit({ volumeBytes: GIB });
  const entries = ["shop_data", "bank_data"].map((name, index) => trashEntry(index, name, { capacityBytes: GIB }));
  reportTrash(bench.fake, "n1", entries);
  const db = service({ mounts: [local("shop_data", { volumeOptions: { size: "1G" } })] });
  await assertDenied(bench.create(db), /would total 2GiB, and the limit is 1GiB: 1GiB of that is in the trash/);
  for (const ref of ["bank_data", bench.fake.view.trashItems.byStack("bank")[0]?.id ?? ""])
    await assert.rejects(restore(bench, { ref }, bench.ci), { code: "NotFound" });
  await assertDenied(restore(bench, { ref: "shop_data", target: "bank_copy" }, bench.ci), /outside their stacks/);
  assert.deepEqual(await restore(bench, { ref: "shop_data" }, bench.ci), ["shop_data n1 0"]);
  assert.equal(volumeTotal(new Review(bench.fake.view, bench.user)), GIB);
  await bench.create(db);
});

test("a deployer neither removes nor overwrites data on a node without a trash", async () => {
  const bench = await Bench.open();
  await putCopy(bench.fake.store, "n1.shop_data", { stack: "shop" });
  bench.fake.changeNode("n1", (node) => ({ ...node, description: { ...node.description, engineVersion: "0.4.0" } }));
  await assert.rejects(bench.ci.removeStackVolume({ name: "shop_data", stack: "" }, LOCAL), /host-n1 has no trash/);
  assert.equal(bench.fake.view.volumeJobs.count(), 0);
});

test("nor do they renew an anonymous volume or replace files there", async () => {
  const bench = await Bench.open();
  const { fake } = bench;
  const seeded = { volumeSeed: SEED, volumeLabels: { ...SHOP, [DIRECTORY_LABEL]: "./files" } };
  const stackWith = (more: object, files: object = {}): StackSpec => {
    const mounts = [
      local("shop_anon.web.cache", { target: "/cache", volumeLabels: SHOP }),
      local("shop_files", { target: "/files", ...seeded, ...files }),
    ];
    return StackSpec.fromPartial({ name: "shop", services: [{ spec: service({ mounts }), ...more }] });
  };
  await bench.deploy(stackWith({}));
  for (const name of ["shop_anon.web.cache", "shop_files"]) {
    const [{ nodeId } = assert.fail(name)] = fake.view.volumes.byName(name);
    await putCopy(fake.store, `${nodeId}.${name}`, { stack: "shop" });
    fake.changeNode(nodeId, (node) => ({ ...node, description: { ...node.description, engineVersion: "0.4.0" } }));
  }
  const { version } = fake.view;
  await assert.rejects(bench.submit(stackWith({ renewsVolumes: true })), /no trash, .* volume shop_anon\.web\.cache /);
  const replacing = stackWith({}, { filesChange: { atMs: fake.nowMs, replaces: true } });
  await assert.rejects(bench.submit(replacing), /no trash, .* volume shop_files /);
  assert.equal(fake.view.version, version);
  await bench.submit(stackWith({}, { filesChange: { atMs: fake.nowMs } }));
});

test("a deployer whose stack has filled the trash with volumes can only scale down", async () => {
  const bench = await Bench.open();
  await bench.create(service({}, {}, replicas(2)));
  for (let from = 0; from < 1_000; from += 100) {
    const page = Array.from({ length: 100 }, (_, index) => trashEntry(from + index + 1, "shop_anonymous"));
    reportTrash(bench.fake, "n1", page, { after: trashEntry(from, "").id });
  }
  await assert.rejects(
    bench.update(service({ env: ["A=1"] }, {}, replicas(2))),
    /full, with 1000 volumes of stack shop/,
  );
  await bench.update(service());
});

for (const [origin, skipsTrash] of Object.entries({ created: true, forced: undefined, restored: undefined }))
  test(`an expiry deletes a volume for good only if it created the stack and the volume: ${origin}`, async () => {
    const bench = await Bench.open();
    const { fake } = bench;
    const stack = { name: "shop", services: [{ spec: service() }] };
    const expire = () => bench.deploy(StackSpec.fromPartial(stack), { expiresMs: 60_000, forceExpiry: true });
    if (origin !== "forced") await expire();
    if (origin === "restored") {
      reportTrash(fake, "n1", [trashEntry(1, "shop_data")]);
      await restore(bench, { ref: "shop_data" }, bench.ci);
      endRestores(bench, "");
    }
    await putCopy(fake.store, "n1.shop_data", { stack: "shop", createdAtMs: fake.nowMs });
    if (origin === "forced") await expire();
    bench.until(() => fake.view.expirations.count() === 0 || fake.view.volumeJobs.count() > 0);
    const removals = fake.view.volumeJobs.all().flatMap(({ work }) => (work?.$case === "remove" ? [work.value] : []));
    assert.deepEqual(
      removals.map((work) => work.skipsTrash),
      origin === "restored" ? [] : [skipsTrash],
    );
  });

test("the manager rejects a shorter period that was not confirmed", async () => {
  const { client, control, fake } = await Bench.open();
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "cluster", spec: {} }))));
  const update = (...flags: string[]) =>
    runCommand(["swarm", "update", "--trash-period", ...flags], { control: client });
  const period = (): number | undefined => fake.view.clusters.all()[0]?.spec.trashPeriodMs;
  assert.match((await update("1h")).err, /keeps data for 1h instead of 3d.*\n.*add --yes/);
  const { meta, spec } = await control.getCluster({}, LOCAL);
  const request = UpdateClusterRequest.create({ version: meta?.version ?? 0, spec: { ...spec, trashPeriodMs: 1_000 } });
  await assert.rejects(control.updateCluster(request, LOCAL), { code: "FailedPrecondition" });
  assert.match((await update("0", "-y")).err, /"0" .* expected at least 1s/);
  assert.equal(period(), undefined);
  assert.deepEqual([(await update("7d")).code, period()], [0, 604_800_000]);
  assert.deepEqual([(await update("1h", "-y")).code, period()], [0, 3_600_000]);
});
