// Checks that this version reads the manager state of earlier releases: log, snapshot, keys and backups.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { newKeyAndRequest } from "../../../agent/identity/csr.ts";
import { readIdentity } from "../../../agent/identity/files.ts";
import { decodeBackup } from "../../../manager/features/state-backup/format.ts";
import { Manager } from "../../../manager/index.ts";
import { Store } from "../../../manager/persistence/store/store.ts";
import { FileKind } from "../../../proto/gen/files.ts";
import { PortConfig_PublishMode, NodeSpec_Availability, VolumePolicy } from "../../../proto/gen/specs.ts";
import { DeploymentState } from "../../../proto/model/service/stack.ts";
import { levelOfStored, stripLevelStamp } from "../../../proto/model/stored-changes.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { LEVEL_4_SERVICES, PASSPHRASE, backupOf, managerDiskOf, stateOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { LOCAL, type Machine, ManagerGroup, never } from "../../support/manager/manager-group.ts";
import type { SimDisk } from "../../support/sim-disk.ts";
import { LEVEL } from "../../../proto/model/levels.ts";

async function checkContents(group: ManagerGroup, level: number): Promise<void> {
  const { control } = group.leader();
  const noFilters = { filters: [] };
  const { services } = await group.settle(collectPages(control.listServices(noFilters, LOCAL)));
  const names = level === 1 ? ["once", "web", "yearly"] : ["db", "once", "shop_idle", "web", "yearly"];
  assert.deepEqual(
    services.map(({ service }) => service?.spec?.name).sort(),
    [...names, ...(level >= 4 ? LEVEL_4_SERVICES : [])].sort(),
  );
  const web = await group.settle(control.getService({ ref: "web" }, LOCAL));
  assert.deepEqual(web.spec?.labels, { kind: "kept", changed: "yes" });
  const { container, limits, networks } = web.spec.task ?? {};
  assert.equal(container?.image, "small:1");
  assert.deepEqual(container.env, ["COLOR=blue"]);
  assert.deepEqual(container.healthcheck?.test, ["CMD-SHELL", "true"]);
  assert.equal(container.mounts.find(({ target }) => target === "/rows")?.source, "rows");
  assert.equal(limits?.memoryBytes, 67_108_864);
  const ports = web.endpoint?.ports.map((port) => [port.publishedPort, port.targetPort, port.publishMode]);
  const { HOST, INGRESS } = PortConfig_PublishMode;
  assert.deepEqual(ports, [
    [8080, 80, INGRESS],
    [8081, 81, HOST],
  ]);
  const yearly = await group.settle(control.getService({ ref: "yearly" }, LOCAL));
  const mode = yearly.spec?.mode;
  assert.equal(mode?.$case === "replicatedJob" ? mode.value.schedule?.expression : mode?.$case, "@yearly");
  const { network: app } = await group.settle(control.getNetwork({ ref: "app" }, LOCAL));
  assert.deepEqual([app?.spec?.labels, networks?.map(({ target }) => target)], [{ kind: "kept" }, [app?.id]]);
  const { nodes } = await group.settle(collectPages(control.listNodes(noFilters, LOCAL)));
  const labels = nodes.map(({ description, spec }) => [description?.hostname, spec?.labels] as const);
  assert.deepEqual(Object.fromEntries(labels.filter(([hostname]) => hostname !== "")), {
    m1: {},
    w1: { disk: "fast" },
  });
  const { tasks } = await group.settle(collectPages(control.listTasks(noFilters, LOCAL)));
  const failed = tasks.find(({ serviceName }) => serviceName === "once");
  assert.deepEqual([failed?.status?.state, failed?.status?.container?.exitCode], [TaskState.FAILED, 3]);
  assert.equal(tasks.filter(({ serviceName }) => serviceName === "web").length, 2);
}

/** Checks the objects that 0.2.0 began to store. An unencrypted backup has no secret contents. */
async function checkLevel2(group: ManagerGroup, { hasSecrets }: { readonly hasSecrets: boolean }): Promise<void> {
  const { control, history } = group.leader();
  const view = await group.settle(history.stateAt(Infinity, never));
  const contents = async (kind: FileKind, ref: string): Promise<readonly unknown[]> => {
    const { data, file, isEmpty } = await group.settle(control.getFile({ kind, ref }, LOCAL));
    return [file?.spec?.labels, Buffer.from(data).toString(), isEmpty];
  };
  assert.deepEqual(await contents(FileKind.CONFIG, "settings"), [{}, "size=1", false]);
  assert.deepEqual(await contents(FileKind.SECRET, "password"), [{ kind: "kept" }, "", !hasSecrets]);
  const { container } = (await group.settle(control.getService({ ref: "db" }, LOCAL))).spec?.task ?? {};
  assert.deepEqual([container?.secrets.length, container?.configs.length], [1, 1]);
  assert.equal(container?.mounts.find(({ target }) => target === "/data")?.source, "tables");
  assert.partialDeepStrictEqual(view.deployments.all(), [{ stack: "shop", state: DeploymentState.COMPLETE }]);
  const { network: open } = await group.settle(control.getNetwork({ ref: "open" }, LOCAL));
  assert.partialDeepStrictEqual(view.attachments.all(), [{ networkId: open?.id, names: ["tool"] }]);
  if (!hasSecrets) return;
  const { webhooks } = await group.settle(control.listWebhooks({}, LOCAL));
  assert.partialDeepStrictEqual(webhooks, [{ origin: "http://10.77.0.1:9", events: ["disk"] }]);
  const { credentials } = await group.settle(collectPages(control.listRegistryLogins({ filters: [] }, LOCAL)));
  assert.partialDeepStrictEqual(credentials, [{ spec: { registry: "10.77.0.1:5000", username: "ann" } }]);
}

/** Checks the objects that 0.3.0 began to store. */
async function checkLevel3(group: ManagerGroup, level: number): Promise<void> {
  const { control, history } = group.leader();
  const view = await group.settle(history.stateAt(Infinity, never));
  assert.partialDeepStrictEqual(view.volumes.byName("tables"), [{ hostname: "m1", homeOf: ["db"] }]);
  assert.partialDeepStrictEqual(await group.settle(collectPages(control.listUsers({}, LOCAL))), {
    users: [{ spec: { name: "ci" } }],
  });
  const { destinations } = await group.settle(collectPages(control.listBackupDestinations({}, LOCAL)));
  assert.partialDeepStrictEqual(destinations, [{ destination: { name: "store" }, scheduled: level >= 4 ? 3 : 2 }]);
  const { states } = await group.settle(
    collectPages(control.listBackupStates({ volume: "tables", destination: "" }, LOCAL)),
  );
  assert.partialDeepStrictEqual(states, [{ crons: ["@yearly"], keep: { last: 2, daily: 7 }, runs: 2 }]);
}

/** Checks the project that `up` deployed, and the settings that 0.4.0 began to store. */
async function checkLevel4(group: ManagerGroup): Promise<void> {
  const { control, history } = group.leader();
  const view = await group.settle(history.stateAt(Infinity, never));
  const specOf = async (ref: string) => (await group.settle(control.getService({ ref }, LOCAL))).spec;
  const app = await specOf("blog_app");
  const mountAt = (path: string) => app?.task?.container?.mounts.find(({ target }) => target === path);
  assert.deepEqual([app?.task?.composeLifecycle, app?.endpoint?.ports[0]?.hostIp], [true, "127.0.0.1"]);
  assert.equal(mountAt("/data")?.source, "blog_dir.data");
  assert.ok(mountAt("/data")?.volumeSeed && mountAt("/app.ini")?.image?.files && mountAt("/motd")?.image?.files);
  assert.partialDeepStrictEqual(view.volumes.byName("blog_dir.data"), [{ hostname: "m1", homeOf: ["blog_app"] }]);
  assert.equal(view.volumes.byName("pair").length, 2);
  assert.partialDeepStrictEqual(await specOf("shop_idle"), {
    routes: { routes: [{ hosts: ["options.internal"], options: { compress: true } }] },
    task: { container: { secrets: [{ env: "PASSWORD" }] } },
  });
  assert.partialDeepStrictEqual(await group.settle(collectPages(control.listUsers({}, LOCAL))), {
    users: [{ spec: { name: "previews", stacks: ["pr-*"], limits: { builds: 2 } } }],
  });
  assert.equal(view.clusters.all()[0]?.spec.rebootWindow, "Sun 03:00-05:00");
}

/** The service `web` as it was created, before its label was added. */
async function checkHistory(group: ManagerGroup): Promise<void> {
  const { control, history } = group.leader();
  const { meta } = await group.settle(control.getService({ ref: "web" }, LOCAL));
  const past = await group.settle(history.stateAt(meta?.createdAtMs ?? 0, never));
  assert.deepEqual(
    past.services.all().map(({ spec }) => [spec.name, spec.labels]),
    [["web", { kind: "kept" }]],
  );
}

async function restore(backup: Buffer, passphrase: string): Promise<ManagerGroup> {
  const group = new ManagerGroup({ seed: 2 });
  const machine = machineIn(group, "m".repeat(25));
  const request = {
    nodeId: machine.nodeId,
    availability: NodeSpec_Availability.ACTIVE,
    csrPem: (await newKeyAndRequest()).csrPem,
    backup: Readable.from([backup]),
    passphrase,
  };
  const { manager } = await Manager.restore(group.options(machine), request, never);
  group.run(machine, manager);
  await group.until("it leads", () => manager.status().role === "leader");
  return group;
}

function machineIn(group: ManagerGroup, nodeId: string, disk?: SimDisk): Machine {
  const machine = group.addMachine(disk);
  machine.addr = "10.77.0.11:2377";
  machine.nodeId = nodeId;
  return machine;
}

for (const { commit: release, level } of RELEASES) {
  test(`a manager resumes from the log, snapshot and keys of ${release}`, async (t) => {
    const identity = await readIdentity(`${await stateOf(t, release)}/node`);
    assert.ok(identity !== undefined);
    const group = new ManagerGroup({ seed: 1 });
    await group.clock.advance(identity.info.issuedAtMs + 3_600_000 - group.clock.now());
    const machine = machineIn(group, identity.info.nodeId, await managerDiskOf(release));
    const manager = await group.restart(machine);
    assert.equal(manager.clusterId, identity.info.clusterId);
    await group.until("it leads", () => manager.status().role === "leader");
    await checkContents(group, level);
    const { migratedLevel, spec } = await group.settle(group.leader().control.getCluster({}, LOCAL));
    assert.equal(spec?.onVolumeUnavailable, VolumePolicy.WAIT);
    assert.equal(migratedLevel, LEVEL);
    if (level >= 2) {
      await checkLevel2(group, { hasSecrets: true });
      await checkHistory(group);
    }
    if (level >= 3) await checkLevel3(group, level);
    if (level >= 4) await checkLevel4(group);
    await group.close();
  });

  test(`a backup of ${release} restores a cluster with all its objects`, async () => {
    const group = await restore(backupOf(release), "");
    await checkContents(group, level);
    if (level >= 2) await checkLevel2(group, { hasSecrets: false });
    await group.close();
  });

  if (level >= 2)
    test(`an encrypted backup of ${release} also restores its secrets`, async () => {
      const group = await restore(backupOf(release, "sealed"), PASSPHRASE);
      await checkContents(group, level);
      await checkLevel2(group, { hasSecrets: true });
      if (level >= 3) await checkLevel3(group, level);
      if (level >= 4) await checkLevel4(group);
      await group.close();
    });

  test(`the state of ${release} is written as it was read, byte for byte`, async () => {
    const { index, state } = await decodeBackup(Readable.from([backupOf(release)]));
    const store = new Store({ now: () => 0 });
    store.restore(state, index);
    // The stamp names the version that wrote it.
    const saved = Buffer.concat([...store.save()]);
    assert.deepEqual([levelOfStored(state), levelOfStored(saved)], [level, level]);
    assert.ok(Buffer.from(stripLevelStamp(saved)).equals(stripLevelStamp(state)));
  });
}
