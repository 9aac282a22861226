// Tests `--data-from` in the managers: its plan, the order of its stages, its failures and a deployer's limits.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { deployerControl } from "../../../../../manager/control/deployer/control.ts";
import { visibleObject } from "../../../../../manager/control/view/visible.ts";
import { findDeployment } from "../../../../../manager/lifecycle/stacks/requests/watch.ts";
import { because } from "../../../../../proto/base/reason.ts";
import {
  SkippedVolume_Cause as Cause,
  FillSource_Kind as Kind,
  DataFill_Phase as Phase,
} from "../../../../../proto/gen/data-fills.ts";
import { VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { type Mount, MountedImage } from "../../../../../proto/gen/specs.ts";
import { type DeployOptions, type Deployment, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { User, UserRole } from "../../../../../proto/gen/users.ts";
import { VolumeJobStatus_State } from "../../../../../proto/gen/volume-jobs.ts";
import { FILES_ENTRY } from "../../../../../proto/model/image/project-files.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { newestFeatureOf } from "../../../../../proto/model/request-features.ts";
import { DeploymentState, STACK_LABEL, hasEnded } from "../../../../../proto/model/service/stack.ts";
import { type NormalizedUser, normalizeUser } from "../../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { BackupCluster } from "../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { type SpecOptions, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const SIZED = { volumeOptions: { size: "1G" } };
const SCRUB = { scrub: { command: ["scrub"], timeoutMs: 0 } };
const FROM = { dataFrom: { stack: "prod", refreshes: false } };
const REFRESH = { dataFrom: { stack: "prod", refreshes: true } };

/** The volumes of each service by their keys, and its other settings. */
type Services = Readonly<Record<string, readonly [Readonly<Record<string, Partial<Mount>>>, SpecOptions?]>>;

async function open(t: TestContext, production: Services) {
  const cluster = await BackupCluster.open(t);
  const volumeSupport = VolumeSupport.create({ btrfs: true, restic: true, rsync: true });
  const setVersion = (id: string, engineVersion: string): void =>
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion, volumeSupport } }));
  for (const id of ["a", "b", "c"]) setVersion(id, VERSION);
  const send = (name: string, services: Services, options: Partial<DeployOptions> = {}, user?: NormalizedUser) => {
    const specs = Object.entries(services).map(([service, [volumes, more]]) => {
      const mounts = Object.entries(volumes).map(([key, mount]) => {
        cluster.stacks.set(`${name}_${key}`, name);
        return local(`${name}_${key}`, { target: `/${key}`, volumeLabels: { [STACK_LABEL]: name }, ...mount });
      });
      return { spec: specOf(`${name}_${service}`, mounts, more) };
    });
    const control = user === undefined ? createControl(cluster.deps) : deployerControl(cluster.deps, user, []);
    const stack = StackSpec.fromPartial({ name, services: specs });
    return collectPages(control.deployStack(stackMessages(stack, options), LOCAL));
  };
  const deployment = (stack = "pr"): Deployment => findDeployment(cluster.view, { stack, requestId: "" });
  const until = (isReached: () => boolean): void => {
    for (let round = 0; !isReached(); round += 1) {
      assert.ok(round < 1_000, "it does not come to that");
      cluster.run();
      if (!isReached() && !cluster.step()) cluster.nowMs += 1_000;
    }
  };
  const finish = (stack = "pr"): Deployment => {
    until(() => hasEnded(deployment(stack)));
    cluster.settle();
    return deployment(stack);
  };
  const deployer = (allow: readonly string[], more: object = {}): NormalizedUser => {
    const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["pr"], allow: ["image=*", ...allow], ...more };
    const user = normalizeUser(User.fromPartial({ id: "u1", spec }));
    cluster.commit((tx) => (tx.users.get("u1") ? tx.users.update(user) : tx.users.create(user)));
    return user;
  };
  const untilScrub = () => {
    until(() => deployment().fill?.phase === Phase.SCRUBBING);
    return cluster.view.volumeJobs.all().find(({ work }) => work?.$case === "scrub") ?? assert.fail("no scrub job");
  };
  const failScrub = (why = because("other")): void => {
    const job = untilScrub();
    const status = { ...job.status, state: VolumeJobStatus_State.FAILED, error: "row alice@example.com", why };
    cluster.commit((tx) => tx.volumeJobs.update({ ...job, status }));
    cluster.run();
  };
  const copyOf = (name: string) => ["a", "b", "c"].map((id) => cluster.disks.on(id).copies.get(name)).find(Boolean);
  const assertNothingLeft = (): void => {
    assert.deepEqual(cluster.jobs(), []);
    assert.equal(cluster.disks.keys().filter((id) => id.includes(".pr_")).length, 0);
    for (const id of ["a", "b", "c"]) assert.equal(cluster.disks.on(id).staged.size, 0);
  };
  await send("prod", production);
  assert.equal(finish("prod").state, DeploymentState.COMPLETE);
  return { cluster, send, deployment, finish, deployer, untilScrub, failScrub, copyOf, assertNothingLeft, setVersion };
}

test("the source's scrub runs on copies placed by the target's rules, before any of its services exists", async (t) => {
  const { cluster, copyOf, finish, send, untilScrub } = await open(t, {
    db: [
      { data: SIZED, wal: SIZED },
      { ...SCRUB, constraints: ["node.id==a"] },
    ],
    old: [{ old: {} }],
  });
  const before = cluster.view.tasks.all();
  const own = { scrub: { command: ["true"], timeoutMs: 0 }, constraints: ["node.id==c"] };
  const files: Services = { db: [{ data: {}, extra: {} }, own] };
  const { fill } = await send("pr", files, { ...FROM, dryRun: true });
  assert.deepEqual(
    fill?.volumes.map(({ from, isScratch, nodeId }) => [from, isScratch, nodeId]),
    [
      ["prod_data", false, "c"],
      ["prod_wal", true, "c"],
    ],
  );
  assert.deepEqual(fill.skipped, [
    { name: "pr_extra", cause: Cause.NOT_IN_SOURCE },
    { name: "prod_wal", cause: Cause.NOT_IN_TARGET },
    { name: "prod_old", cause: Cause.NOT_IN_TARGET },
  ]);
  assert.equal(cluster.view.deployments.byStack("pr").length, 0);

  await send("pr", files, FROM);
  const { work } = untilScrub();
  assert.equal(work?.$case, "scrub");
  const [{ container } = {}, ...others] = work.value.commands;
  assert.deepEqual([container?.command, container?.mounts.length, others], [["scrub"], 2, []]);
  const snapshots = cluster.view.volumeRestores.all().map(({ source }) => source?.data?.value);
  assert.equal(new Set(snapshots.map((each) => typeof each === "object" && each.id)).size, 1);
  assert.equal(cluster.view.services.byName("pr_db").length, 0);
  assert.equal(copyOf("pr_data"), undefined);
  cluster.newLeader();
  assert.equal(finish().state, DeploymentState.COMPLETE);
  assert.match(copyOf("pr_data")?.lastWrite ?? "", /\(scrubbed\)$/);
  assert.deepEqual(
    cluster.disks
      .keys()
      .filter((id) => id.includes(".pr_"))
      .sort(),
    ["c.pr_data", "c.pr_extra"],
  );
  assert.deepEqual(cluster.jobs(), []);
  for (const task of before) assert.equal(cluster.view.tasks.get(task.id), task);
});

test("a second deploy keeps the data, and a refresh stops its tasks only after the scrub", async (t) => {
  const files: Services = { db: [{ data: SIZED }, SCRUB] };
  const { cluster, copyOf, finish, send, untilScrub } = await open(t, files);
  await send("pr", files, FROM);
  finish();
  const first = copyOf("pr_data")?.dataId;
  const serviceId = cluster.view.services.byName("pr_db")[0]?.id ?? "";
  const task = cluster.first(serviceId).id;
  assert.deepEqual((await send("pr", files, FROM)).fill?.skipped, [{ name: "pr_data", cause: Cause.HAS_DATA }]);
  assert.equal(finish().state, DeploymentState.COMPLETE);
  assert.equal(copyOf("pr_data")?.dataId, first);
  await send("pr", files, REFRESH);
  untilScrub();
  assert.deepEqual(
    cluster.wanted(serviceId).map(({ id }) => id),
    [task],
  );
  assert.equal(finish().state, DeploymentState.COMPLETE);
  assert.notEqual(copyOf("pr_data")?.dataId, first);
  assert.notEqual(cluster.first(serviceId).id, task);
});

test("a plain volume needs a backup of its stack, and a lost home leaves its replica", async (t) => {
  const replicated = { volumeOptions: { size: "1G", replicas: "2" } };
  const { cluster, finish, send } = await open(t, { web: [{ files: {} }], db: [{ data: replicated }] });
  const files: Services = { web: [{ files: {} }], db: [{ data: {} }] };
  const { version } = cluster.view;
  cluster.addBackup({ volume: "prod_files", stack: "other" });
  await assert.rejects(send("pr", files, FROM), /prod_files has no backup.*"tsswarm volume backup prod_files"/);
  assert.equal(cluster.view.version, version);
  const id = cluster.addBackup({ volume: "prod_files", stack: "prod" });
  cluster.lose(cluster.view.volumes.byName("prod_data").find(({ homeOf }) => homeOf.length > 0)?.nodeId ?? "");
  const sources = (await send("pr", files, FROM)).fill?.volumes.map(({ source }) => [source?.kind, source?.id]);
  assert.deepEqual(sources, [
    [Kind.BACKUP, id],
    [Kind.REPLICA, ""],
  ]);
  assert.equal(finish().state, DeploymentState.COMPLETE);
});

test("external volumes and those of other stacks are never written", async (t) => {
  const { send } = await open(t, { db: [{ data: SIZED, wal: SIZED, logs: SIZED }] });
  const { fill } = await send("pr", { db: [{ data: {}, logs: { volumeLabels: {} } }] }, { ...REFRESH, dryRun: true });
  assert.deepEqual(
    fill?.volumes.map(({ name }) => name),
    ["pr_data"],
  );
  assert.deepEqual(fill.skipped[0], { name: "pr_logs", cause: Cause.SHARED });
  const borrowed = { source: "prod_data", target: "/data", readOnly: true };
  await assert.rejects(send("pr", { db: [{ data: borrowed }] }, REFRESH), /no volume of stack pr can be filled/);
  await assert.rejects(send("prod", { db: [{ data: SIZED }] }, REFRESH), /names stack prod itself/);
});

test("a failed scrub leaves nothing, and only the source's owners see its output", async (t) => {
  const files: Services = { db: [{ data: SIZED }, SCRUB] };
  const { assertNothingLeft, cluster, deployer, failScrub, finish, send, untilScrub } = await open(t, files);
  const user = deployer(["data-from=prod"]);
  await send("pr", files, FROM, user);
  const job = untilScrub();
  const { view } = cluster;
  assert.doesNotMatch(JSON.stringify(visibleObject("volumeJob", job, { user, view })), /"command"/);
  failScrub();
  const failed = finish();
  assert.equal(failed.state, DeploymentState.ROLLED_BACK);
  assertNothingLeft();
  const seenBy = (reader: NormalizedUser): string =>
    JSON.stringify([visibleObject("deployment", failed, { user: reader, view }), cluster.view.volumeRestores.all()]);
  assert.doesNotMatch(seenBy(user), /alice/);
  assert.match(seenBy(deployer([], { stacks: ["pr", "prod"] })), /alice/);
});

test("an interrupted scrub is repeated on a fresh copy, and a cancelled or removed one leaves nothing", async (t) => {
  const files: Services = { db: [{ data: SIZED }, SCRUB] };
  const { assertNothingLeft, cluster, copyOf, deployment, failScrub, finish, send, untilScrub } = await open(t, files);
  for (const end of ["cancelDeployment", "removeStack"] as const) {
    await send("pr", files, FROM);
    untilScrub();
    await createControl(cluster.deps)[end]({ stack: "pr", requestId: "" }, LOCAL);
    finish();
    assertNothingLeft();
  }
  await send("pr", files, FROM);
  untilScrub();
  const stagedId = deployment().fill?.volumes[0]?.stagedId;
  failScrub(because("scrub-interrupted"));
  assert.equal(finish().state, DeploymentState.COMPLETE);
  assert.notEqual(copyOf("pr_data")?.dataId, stagedId);
  assert.match(copyOf("pr_data")?.lastWrite ?? "", /\(scrubbed\)$/);
});

test("a deployer needs the grant, and gets only what a scrub covers unless it is waived", async (t) => {
  const { deployer, finish, send } = await open(t, { db: [{ data: SIZED }, SCRUB], web: [{ files: SIZED }] });
  const files: Services = { db: [{ data: SIZED }], web: [{ files: SIZED }, SCRUB] };
  const plan = (user: NormalizedUser, stack = "prod") =>
    send("pr", files, { dataFrom: { stack, refreshes: false }, dryRun: true }, user);
  for (const stack of ["prod", "missing"])
    await assert.rejects(plan(deployer([], { stacks: ["pr", "prod"] }), stack), {
      code: "PermissionDenied",
      message: new RegExp(`without the grant data-from=${stack};`),
    });
  const { fill } = await plan(deployer(["data-from=pro*"]));
  assert.deepEqual(
    fill?.volumes.map(({ name }) => name),
    ["pr_data"],
  );
  assert.deepEqual(fill.skipped, [{ name: "pr_files", cause: Cause.NOT_SCRUBBED }]);
  const waived = (await plan(deployer(["unscrubbed-data-from=prod"]))).fill;
  assert.deepEqual([waived?.volumes.length, waived?.scrubs.length], [2, 1]);
  await assert.rejects(plan(deployer(["data-from=prod"], { limits: { volumeBytes: 2 ** 30 } })), /volume size/);
  // A deploy of files without the key removes the scrub.
  await send("prod", { db: [{ data: SIZED }], web: [{ files: SIZED }] });
  finish("prod");
  await assert.rejects(plan(deployer(["data-from=prod"])), /without the grant unscrubbed-data-from=prod/);
});

test("a deployer's quota counts the backup that fills a volume with an automatic size", async (t) => {
  const { cluster, deployer, send } = await open(t, { web: [{ files: {} }] });
  cluster.addBackup({ volume: "prod_files", stack: "prod", sizeBytes: 2 ** 30 });
  const plan = (gib: number) => {
    const user = deployer(["unscrubbed-data-from=prod"], { limits: { volumeBytes: gib * 2 ** 30 } });
    return send("pr", { web: [{ files: { volumeOptions: { size: "auto" } } }] }, { ...FROM, dryRun: true }, user);
  };
  await assert.rejects(plan(1), /would total 1.3\d* ?GiB/);
  assert.equal((await plan(2)).fill?.volumes.length, 1);
});

test("an older leader never gets the request, and an older node never gets a copy", async (t) => {
  assert.equal(newestFeatureOf("deployStack", [{ options: FROM }])?.what, "--data-from");
  const { send, setVersion } = await open(t, { db: [{ data: SIZED }, { constraints: ["node.id==a"] }] });
  setVersion("c", "0.4.0");
  await assert.rejects(send("pr", { db: [{ data: {} }, { constraints: ["node.id==c"] }] }, FROM), /host-c is too old/);
});

test("a directory with other project files is not filled, so the target runs its own code", async (t) => {
  const { send } = await open(t, { db: [{ data: SIZED, app: SIZED, uploads: SIZED }] });
  const seed = (sizeBytes: number): Partial<Mount> => ({
    volumeSeed: MountedImage.fromPartial({
      digest: `sha256:${"a".repeat(64)}`,
      subpath: FILES_ENTRY,
      files: { path: "./app", content: "b".repeat(64), stack: "pr", sizeBytes },
    }),
  });
  const { fill } = await send("pr", { db: [{ data: {}, app: seed(10), uploads: seed(0) }] }, { ...FROM, dryRun: true });
  assert.deepEqual(fill?.volumes.map(({ from }) => from).sort(), ["prod_data", "prod_uploads"]);
  assert.deepEqual(fill.skipped, [{ name: "pr_app", cause: Cause.OTHER_FILES }]);
});
