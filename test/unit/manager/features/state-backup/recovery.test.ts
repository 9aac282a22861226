// Tests `system restore --rebuild` from the CLI to the passes, on a fake cluster whose state stands in for its own backup.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { volumeConflict } from "../../../../../manager/lifecycle/volumes/alerts.ts";
import { awaitPerNodeCopies } from "../../../../../manager/features/state-backup/lost-copies.ts";
import { beginRecovery, haltRecovery } from "../../../../../manager/features/state-backup/recovery/begin.ts";
import { type PlannedRecovery, planRecovery } from "../../../../../manager/features/state-backup/recovery/plan.ts";
import { dropVolumeWork } from "../../../../../manager/features/state-backup/restore-volumes.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { draftStore } from "../../../../../manager/lifecycle/membership/initial-state.ts";
import { originOf } from "../../../../../manager/mechanisms/volumes/origin.ts";
import { VERSION } from "../../../../../deploy/version.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { changeCheck, storedCheck } from "../../../../../manager/features/readiness/stored.ts";
import { Webhook } from "../../../../../proto/gen/alerts.ts";
import { BackupRepository } from "../../../../../proto/gen/backup-specs.ts";
import { InfoResponse, RecoverRequest, VersionResponse } from "../../../../../proto/gen/local.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { RedisSetting } from "../../../../../proto/gen/redis.ts";
import { EndpointSpec, ServiceSpec, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { recoveryOf } from "../../../../../proto/model/recovery.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import type { Repositories, StoredBackup } from "../../../../../proto/model/volume/repository.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { BackupCluster } from "../../../../support/clusters/backup-cluster.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";
import { NFS, local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { reportData } from "../../mechanisms/volumes/backups/support/series.ts";

const EMPTY = { onVolumeUnavailable: VolumePolicy.EMPTY };
const START = "--from /backups --force --detach";
const DAY_MS = 86_400_000;

function setCaDigest(cluster: BackupCluster): void {
  cluster.commit((tx) => {
    for (const each of tx.clusters.all())
      tx.clusters.update({ ...each, rootCa: { ...each.rootCa, caDigest: `sha256:${"a".repeat(64)}` } });
  });
}

/** The service db runs on b, which alone has its label. */
async function open(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  setCaDigest(cluster);
  cluster.changeNode("b", (node) => ({ ...node, spec: { ...node.spec, labels: { disk: "ssd" } } }));
  cluster.start("db", [local("data")], { ...EMPTY, constraints: ["node.labels.disk==ssd"] });
  return cluster;
}

function save(cluster: BackupCluster, volume: string, more: Partial<StoredBackup> = {}): string {
  return cluster.addBackup({ volume, clusterId: "cluster", ...more });
}

function addHost(cluster: BackupCluster, id: string, hostname: string): void {
  cluster.addNode(id);
  cluster.changeNode(id, (node) => ({
    ...node,
    description: { ...node.description, hostname, engineVersion: VERSION },
  }));
  cluster.setRestic(id, true);
}

async function join(cluster: BackupCluster, id: string, hostname = "host-b"): Promise<void> {
  addHost(cluster, id, hostname);
  await cluster.pass();
}

function plan(
  cluster: BackupCluster,
  request: RecoverRequest,
  more: Partial<Repositories> = {},
): Promise<PlannedRecovery> {
  const { deps, nowMs, store } = cluster;
  const draft = draftStore(deps.clock, { bytes: Buffer.concat([...store.save()]), index: store.version });
  const repositories = { ...defined(deps.repositories, "the repositories"), ...more };
  const repository = BackupRepository.create({ url: "/backups", ...request.source?.repository, password: "hush" });
  const missingImages = [{ digest: "sha256:1", name: "app:1", backupId: "4" }];
  const state = { missingImages, id: "5".repeat(64), clusterId: "cluster", createdAtMs: nowMs };
  const wanted = { ...request, repository, state, passphrase: "hush", ref: "" };
  return planRecovery({ ...deps, repositories, store: draft }, wanted, new AbortController().signal);
}

/** Runs the command on the new manager m. With an `answer`, it has a terminal. */
async function recover(cluster: BackupCluster, line: string, answer?: string): Promise<CommandOutcome> {
  const gate = { isCreating: false };
  const running = runCommand(["system", "restore", "--rebuild", ...line.split(" ").filter(Boolean)], {
    control: clientOf(createControl(cluster.deps)),
    env: { RESTIC_PASSWORD: "hush" },
    stdin: Object.assign(Readable.from([`${answer}\n`]), { isTTY: answer !== undefined }),
    now: () => performance.now(),
    local: {
      version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
      info: () =>
        Promise.resolve(InfoResponse.create({ nodeId: "m", isManager: cluster.view.nodes.get("m") !== undefined })),
      loadBackupImages: () => Readable.from([]),
      recoverCluster: async (request) => {
        const planned = await plan(cluster, request);
        if (!request.dryRun) {
          gate.isCreating = true;
          cluster.disks.clear();
          addHost(cluster, "m", "new");
          await beginRecovery(cluster.store, planned, { nodeId: "m", random: cluster.deps.random });
          cluster.newLeader();
          gate.isCreating = false;
        }
        return { ...planned, clusterId: "cluster", unlockKey: "SWMKEY-1-key" };
      },
    },
  });
  for (;;) {
    const outcome = await Promise.race([running, sleep(20)]);
    if (!gate.isCreating) await cluster.pass();
    if (outcome !== undefined) return outcome;
  }
}

async function exits(code: number, running: Promise<CommandOutcome>, ...patterns: readonly RegExp[]): Promise<void> {
  const outcome = await running;
  assert.equal(outcome.code, code, outcome.err);
  for (const pattern of patterns) assert.match(outcome.out + outcome.err, pattern);
}

function restores(cluster: BackupCluster): readonly string[] {
  const done = cluster.view.volumeRestores.all().filter(({ error }) => error === "");
  return done.map(({ nodeId, snapshotId }) => `${nodeId} ${snapshotId}`).sort();
}

test("nothing changes without a confirmation, and a join with a lost host name completes the recovery", async (t) => {
  const cluster = await open(t);
  const id = save(cluster, "data");
  save(cluster, "data", { isDamaged: true });
  save(cluster, "data", { clusterId: "another" });
  await exits(1, recover(cluster, "--from /backups"), /host-b +worker +disk=ssd/, /data +00000001/, /add --force/);
  await exits(1, recover(cluster, "--from /backups", "n"), /declined/, /newer backups are damaged/);
  await exits(1, recover(cluster, `${START} --skip dta`), /--skip dta: the recovery has no such volume/);
  assert.equal(recoveryOf(cluster.view), undefined);
  await exits(0, recover(cluster, "--from /backups -d", "y"), /SWMKEY-1-key.*is restored.*swarm join --token SWM/s);
  await exits(1, recover(cluster, "--timeout 1ms"), /volume data: waiting: .*disk/, /no progress/);
  await exits(1, recover(cluster, `${START} --rehearse`), /not a rehearsal/);
  await exits(1, recover(cluster, `${START} --backup 6`), /recovered from backup 55555555/);
  cluster.newLeader();
  await join(cluster, "x");
  await exits(0, recover(cluster, "--from /backups"), /recovery is complete/);
  assert.deepEqual(restores(cluster), [`x ${id}`]);
  assert.equal(cluster.first("db").nodeId, "x");
  await join(cluster, "y");
  assert.deepEqual(cluster.view.nodes.get("y")?.spec.labels, {});
});

test("a task whose volume has no backup waits under the policy empty, until the volume is given up", async (t) => {
  const cluster = await open(t);
  for (const name of ["cache", "tmp"]) cluster.start(name, [local(name)], EMPTY);
  await exits(0, recover(cluster, `${START} --skip tmp`), /cache will not be restored: no backup/);
  await join(cluster, "x");
  const running = (): readonly string[] => ["cache", "db", "tmp"].filter((id) => cluster.running(id).length > 0);
  await exits(1, recover(cluster, ""), /tasks wait: cache, data\n/, /tsswarm system restore --rebuild --skip cache/);
  assert.deepEqual(running(), ["tmp"]);
  await cluster.ok("forget --force data");
  await exits(0, recover(cluster, "--skip cache"));
  assert.deepEqual(running(), ["cache", "db", "tmp"]);
});

test("a failed restore waits for the operator, who repeats the command or restores another backup", async (t) => {
  for (const isRepeated of [true, false]) {
    const cluster = await open(t);
    const [older, newer] = [save(cluster, "data"), save(cluster, "data")];
    await exits(0, recover(cluster, START));
    cluster.broken.set("x", "a pack is missing");
    await join(cluster, "x");
    cluster.broken.clear();
    await cluster.pass(DAY_MS);
    assert.match(cluster.reasonOf("db"), /not recovered: "tsswarm system restore --rebuild" tries again or says why/);
    assert.doesNotMatch(cluster.reasonOf("db"), /a pack is missing/);
    assert.match(recoveryOf(cluster.view)?.volumes[0]?.message ?? "", /backup 00000002 .*a pack is missing/);
    if (!isRepeated) await cluster.ok(`restore data --backup ${older}`);
    await exits(0, recover(cluster, ""));
    assert.deepEqual(restores(cluster), [`x ${isRepeated ? newer : older}`]);
    assert.equal(cluster.first("db").nodeId, "x");
  }
});

test("the recovery is not complete while a service that was running has no node", async (t) => {
  const cluster = await open(t);
  cluster.start("edge", [], { mode: { $case: "global", value: {} }, constraints: ["node.hostname==host-c"] });
  await exits(0, recover(cluster, `${START} --skip data`));
  await exits(1, recover(cluster, "--timeout 1ms"), /service edge: waiting for a node/, /service db: no suitable node/);
  await join(cluster, "x");
  await join(cluster, "y", "host-c");
  await exits(0, recover(cluster, ""));
});

test("a recovery keeps the numbers of published ports, and whether the firewall applies to each", async (t) => {
  const cluster = await open(t);
  const onHost = { targetPort: 82, publishedPort: 82, publishMode: 1 };
  const ports = [{ targetPort: 80 }, { targetPort: 81, keptOpen: true }, onHost];
  cluster.start("web", [], { endpoint: EndpointSpec.create({ ports }) });
  await exits(0, recover(cluster, `${START} --skip data`));
  await join(cluster, "x");
  const after = cluster.first("web").ports.map((port) => `${port.publishedPort} ${port.behindFirewall}`);
  assert.deepEqual(after, ["30000 true", "30001 false", "82 true"]);
});

test("a restore whose node goes down starts over on another", async (t) => {
  const cluster = await open(t);
  const id = save(cluster, "data");
  await exits(0, recover(cluster, START));
  cluster.silent.add("x");
  await join(cluster, "x");
  assert.deepEqual(cluster.jobs(), ["reserve x", "restore x"]);
  cluster.setState("x", NodeStatus_State.DOWN);
  cluster.changeNode("m", (node) => ({ ...node, spec: { ...node.spec, labels: { disk: "ssd" } } }));
  await cluster.pass();
  assert.deepEqual(restores(cluster), [`m ${id}`]);
});

test("volumes without a service or newer than the state are restored, and removed ones are not", async (t) => {
  const cluster = await open(t);
  cluster.setDisk("a.loose", {});
  const ids = [save(cluster, "loose")];
  save(cluster, "gone");
  await cluster.pass(60_000);
  ids.push(save(cluster, "late"));
  await exits(0, recover(cluster, START), /had been removed.*: gone\./);
  assert.deepEqual(
    restores(cluster),
    ids.map((id) => `m ${id}`),
  );
});

test("volumes that share a name each return to their host", async (t) => {
  for (const isGlobal of [true, false]) {
    const cluster = await open(t);
    cluster.exempt.add("logs");
    if (isGlobal) cluster.start("logs", [local("own")], { mode: { $case: "global", value: {} } });
    else
      for (const id of ["a", "c"])
        cluster.createService(id, specOf(id, [local("own")], { constraints: [`node.hostname==host-${id}`] }));
    cluster.settle();
    const [ofA, ofC] = [save(cluster, "own", { node: "host-a" }), save(cluster, "own", { node: "host-c" })];
    const nodes = (): string =>
      ["logs", "a", "c"]
        .flatMap((id) => cluster.running(id).map(({ nodeId }) => nodeId))
        .sort()
        .join();
    await exits(0, recover(cluster, START), /own \(host-a\) +00000001/);
    await join(cluster, "x", "host-a");
    cluster.silent.add("y");
    const home = cluster.view.volumes.get("c.own");
    await join(cluster, "y", "host-c");
    if (!isGlobal) assert.equal(cluster.view.volumes.get("y.own")?.origin, originOf(defined(home, "the home")));
    assert.equal(nodes(), isGlobal ? "m,x" : "x");
    cluster.silent.clear();
    await cluster.pass();
    assert.deepEqual(restores(cluster), [`x ${ofA}`, `y ${ofC}`]);
    assert.equal(nodes(), isGlobal ? "m,x,y" : "x,y");
    assert.ok(cluster.states("own").every((state) => state.endsWith("active")));
  }
});

test("the data of an old host that joins again is not replaced", async (t) => {
  const cluster = await open(t);
  save(cluster, "data");
  await exits(0, recover(cluster, START));
  cluster.setDisk("x.data", {});
  await join(cluster, "x");
  await exits(1, recover(cluster, ""), /keep it with "tsswarm volume use data host-b"/);
  await cluster.ok("use data host-b");
  await exits(0, recover(cluster, ""));
  assert.deepEqual(restores(cluster), []);
  assert.equal(cluster.first("db").nodeId, "x");
});

test("a volume that had started empty waits for a choice, unless its alert was dismissed", async (t) => {
  for (const choice of [0, 1, undefined]) {
    const cluster = await open(t);
    await cluster.ok("backup data");
    reportData(cluster, "b", { createdAtMs: 2 });
    await cluster.pass();
    await cluster.ok("backup data");
    if (choice === undefined) await cluster.ok("backup data --dismiss-alerts");
    const { err } = await recover(cluster, START);
    await join(cluster, "x");
    if (choice !== undefined) {
      await exits(1, recover(cluster, ""), /you must choose/);
      assert.deepEqual([restores(cluster), cluster.running("db")], [[], []]);
      await cluster.ok(err.match(/restore data --backup \w+/g)?.[choice] ?? assert.fail(err));
    }
    await exits(0, recover(cluster, ""));
    assert.deepEqual(restores(cluster), [`x ${cluster.backups[choice ?? 1]?.id}`]);
  }
});

test("a state restore halts the recovery that its backup contains", async (t) => {
  const cluster = await open(t);
  save(cluster, "data");
  await exits(0, recover(cluster, START));
  await haltRecovery(cluster.store);
  await join(cluster, "x");
  await exits(1, recover(cluster, ""), /restored during its recovery/);
  assert.deepEqual(restores(cluster), []);
});

/** Restores a state in which the service logs has a copy on each node. The nodes in `lost` are then removed. */
async function restoredWithCopies(
  t: TestContext,
  mode: object,
  lost: readonly string[],
  scale?: number,
): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  setCaDigest(cluster);
  cluster.exempt.add("logs");
  cluster.start("logs", [local("own")], mode);
  if (scale !== undefined)
    cluster.updateService("logs", () => specOf("logs", [local("own", { volumePerNode: true })], { replicas: scale }));
  await cluster.pass(10_000);
  cluster.settle();
  await cluster.ok("backup own --node host-a");
  await dropVolumeWork(cluster.store);
  await awaitPerNodeCopies(cluster.store);
  cluster.commit((tx) => {
    for (const id of lost) tx.nodes.remove(id);
    for (const { id, nodeId } of tx.tasks.all()) if (lost.includes(nodeId)) tx.tasks.remove(id);
    for (const node of tx.nodes.all()) tx.nodes.update({ ...node, volumesUnreported: false });
  });
  await cluster.pass();
  return cluster;
}

const GLOBAL = { mode: { $case: "global", value: {} } };

test("after a state restore, per-node volumes with a backup wait until they are restored or given up", async (t) => {
  for (const mode of [GLOBAL, { replicas: 3 }]) {
    const cluster = await restoredWithCopies(t, mode, ["a", "b", "c"]);
    const nodes = (): readonly string[] =>
      cluster
        .running("logs")
        .map(({ nodeId }) => nodeId)
        .sort();
    await join(cluster, "m", "new");
    await join(cluster, "x", "host-a");
    assert.deepEqual(nodes(), []);
    await cluster.ok("restore own --node host-a");
    assert.deepEqual(nodes(), mode === GLOBAL ? ["x"] : []);
    await exits(1, recover(cluster, ""), /own \(host-b\): .*"tsswarm volume restore own --node NODE"/);
    await exits(0, recover(cluster, "--skip own"));
    await cluster.pass();
    assert.deepEqual([...new Set(nodes())], ["m", "x"]);
  }
});

test("after a state restore, replicas that have spread from a home with a backup wait too", async (t) => {
  const cluster = await restoredWithCopies(t, { replicas: 1 }, ["a", "b", "c"], 3);
  await join(cluster, "x", "host-a");
  assert.deepEqual(cluster.running("logs"), []);
  assert.equal(recoveryOf(cluster.view)?.volumes.length, 3);
});

test("after a state restore, nothing waits for the per-node volumes of nodes that have survived", async (t) => {
  const cluster = await restoredWithCopies(t, GLOBAL, []);
  await join(cluster, "m", "new");
  assert.equal(cluster.running("logs").length, 4);
});

test("the destination follows the given location, and other destinations are read if they can be", async (t) => {
  const cluster = await open(t);
  await cluster.ok("destination add other /other --passphrase-file -");
  save(cluster, "", { kind: "cluster" });
  save(cluster, "data");
  const planWith = (
    list: (repository: BackupRepository) => readonly StoredBackup[] | Error,
  ): Promise<PlannedRecovery> =>
    plan(cluster, RecoverRequest.create(), {
      list: (repository) => {
        const backups = list(repository);
        return backups instanceof Error ? Promise.reject(backups) : Promise.resolve({ backups, isTruncated: false });
      },
    });
  const elsewhere = await planWith(({ url }) => cluster.backups.slice(0, url === "/other" ? 2 : 1));
  assert.equal(elsewhere.recovery.volumes[0]?.backup?.destination, "other");
  const lost = await planWith(({ url }) =>
    url === "/other" ? new SwarmError("Unavailable", "gone") : cluster.backups,
  );
  assert.match(lost.warnings.join(), /cannot read destination other: gone/);
  const wrongKey = new SwarmError("InvalidArgument", "no key", { details: { repository: "wrong password" } });
  const copied = await planWith(({ password }) => (password === "hush" ? cluster.backups : wrongKey));
  assert.deepEqual([lost.needsKey, copied.needsKey], [false, true]);
  await exits(0, recover(cluster, "--from /copy -f -d"), /destination disk moves from \/backups to \/copy/);
  const [{ repository } = {}] = cluster.view.backupDestinations.byName("disk");
  assert.partialDeepStrictEqual(repository, { url: "/copy", password: "node-key" });
});

for (const isRehearsal of [true, false])
  test(`alerts, schedules and shared storage are ${isRehearsal ? "off in a rehearsal" : "on in a recovery"}`, async (t) => {
    const cluster = await open(t);
    const createJob = (name: string, expression?: string): void => {
      const value = { totalCompletions: 1, schedule: expression === undefined ? undefined : { expression } };
      const { mode } = normalizeServiceSpec(ServiceSpec.fromPartial({ mode: { $case: "replicatedJob", value } }));
      cluster.createService(name, specOf(name, [], { mode }));
    };
    createJob("migrate");
    createJob("report", "@hourly");
    cluster.start("files", [NFS]);
    const untilNextRun = (): number => 3_600_000 - (cluster.nowMs % 3_600_000);
    await cluster.ok("backup data --schedule @hourly");
    cluster.jobEnd = () => undefined;
    await cluster.pass(untilNextRun());
    assert.equal(cluster.running("report").length, 1);
    save(cluster, "data");
    cluster.commit((tx) => {
      tx.webhooks.create(withMeta(Webhook.create({ id: "hook", url: "https://chat.test/" })));
      changeCheck(tx, { heartbeatUrl: "https://monitor.test/" });
      tx.redisSettings.create(withMeta(RedisSetting.create({ id: "redis" })));
    });
    await exits(0, recover(cluster, isRehearsal ? `${START} --rehearse` : START));
    await join(cluster, "x");
    const before = cluster.backups.length;
    cluster.newLeader();
    await cluster.pass(untilNextRun());
    await exits(0, recover(cluster, ""));
    const { backupDestinations, redisSettings, webhooks } = cluster.view;
    const counts = [
      Number(storedCheck(cluster.view).heartbeatUrl !== ""),
      ...[webhooks.count(), redisSettings.count(), cluster.backups.length - before],
      ...[cluster.running("report").length, cluster.running("files").length],
      backupDestinations.all().filter(({ repository }) => repository?.readOnly !== true).length,
    ];
    assert.deepEqual(
      counts,
      counts.map(() => (isRehearsal ? 0 : 1)),
    );
    assert.deepEqual(cluster.running("migrate"), []);
  });

test("the plan warns of survivors, whose copies stay as they are and raise an alert after the restore", async (t) => {
  for (const survivor of ["plain", "active", "replica"] as const) {
    const cluster = await BackupCluster.open(t);
    setCaDigest(cluster);
    const volumeOptions = survivor === "plain" ? {} : { size: "1G", replicas: "2" };
    for (const id of ["a", "b"]) cluster.setBtrfs(id, true);
    cluster.start("db", [{ ...local("data"), volumeOptions }]);
    await cluster.pass(60_000);
    const disk = defined(cluster.disks.get(survivor === "replica" ? "b.data" : "a.data"), "the copy");
    save(cluster, "data");
    await exits(1, recover(cluster, "--from /backups"), /has survived.*system restore --from.*add --force/s);
    await exits(0, recover(cluster, START));
    cluster.setBtrfs("m", true);
    await exits(0, recover(cluster, ""));
    cluster.setDisk("x.data", disk);
    await join(cluster, "x");
    cluster.setBtrfs("x", true);
    await cluster.pass(DAY_MS);
    assert.deepEqual(cluster.disks.get("x.data"), disk);
    assert.match(JSON.stringify(volumeConflict(cluster.view, "data")), /on host-b may have changes/);
    assert.equal(cluster.first("db").nodeId, "m");
    cluster.report(cluster.first("db"), TaskState.FAILED);
    await cluster.pass();
    await cluster.pass(60_000);
    assert.equal(cluster.running("db")[0]?.nodeId, "m", "the task is restarted");
    const chosen = survivor === "replica" ? "m" : "x";
    await cluster.ok(`use data ${chosen}`);
    await cluster.pass(60_000);
    assert.deepEqual([cluster.first("db").nodeId, volumeConflict(cluster.view, "data")], [chosen, "well"]);
  }
});

test("a home that returns during the restore is used instead of the backup", async (t) => {
  const cluster = await open(t);
  cluster.createdAtMsOf = () => 1;
  await cluster.pass(1_000);
  save(cluster, "data");
  await exits(0, recover(cluster, START));
  cluster.silent.add("x");
  await join(cluster, "x");
  cluster.setDisk("x.data", {});
  cluster.reportVolumes("x");
  cluster.silent.clear();
  await cluster.pass();
  assert.match(recoveryOf(cluster.view)?.volumes[0]?.message ?? "", /uses the copy on host-b/);
  assert.deepEqual([restores(cluster), cluster.first("db").nodeId], [[], "x"]);
  assert.equal(volumeConflict(cluster.view, "data"), "well");
});

test("the plan names missing images, and later backups know where to look for images", async (t) => {
  const cluster = await open(t);
  await cluster.ok("backup --cluster-state");
  await exits(0, recover(cluster, START), /lacks these images.*: app:1/);
  assert.equal(cluster.state("").snapshotId, "5".repeat(64));
  await cluster.pass(30 * DAY_MS);
  assert.partialDeepStrictEqual(cluster.state(""), { missingImages: [{ backupId: "4" }] });
});
