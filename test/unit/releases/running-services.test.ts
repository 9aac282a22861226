// Runs the leader's passes on the migrated state of 0.4.0, whose services rely on the defaults that 0.5.0 changed.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { decodeBackup } from "../../../manager/features/state-backup/format.ts";
import { migrateState } from "../../../manager/lifecycle/migrations/run.ts";
import {
  pathChanges,
  pathsToExamine,
  storePathChanges,
} from "../../../manager/mechanisms/volumes/host-paths/reports.ts";
import { HostStorage } from "../../../proto/gen/volumes.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { backupOf } from "../../releases/fixture.ts";
import { reportAnonymousVolumes } from "../../support/clusters/anonymous-volumes.ts";
import { FakeCluster } from "../../support/clusters/fake-cluster.ts";

const NAMES = ["hostpath", "device", "unnamed", "pair", "blog_app"];

async function open(): Promise<FakeCluster> {
  const { index, state } = await decodeBackup(Readable.from([backupOf("864aa135f")]));
  const cluster = new FakeCluster();
  const { store } = cluster;
  store.restore(state, index);
  store.attach({
    propose: (_changes, onCommit) => {
      onCommit(store.version + 1);
      return Promise.resolve({ kind: "committed", index: store.version });
    },
  });
  cluster.nowMs = Math.max(...cluster.view.tasks.all().map(({ meta }) => meta.updatedAtMs));
  return cluster;
}

for (const [name, storage] of Object.entries({ local: HostStorage.LOCAL, "on a file server": HostStorage.FILE_SERVER }))
  test(`no task of 0.4.0 stops, and each successor starts on its data, if host paths are ${name}`, async () => {
    const cluster = await open();
    const services = NAMES.map((each) => cluster.view.services.byName(each)[0] ?? assert.fail(each));
    const tasks = () => services.flatMap(({ id }) => cluster.running(id));
    const before = tasks();
    assert.equal(before.length, NAMES.length + 1);

    await migrateState(cluster.store);
    cluster.newLeader();
    cluster.settle();
    const { nodeId } = before[0] ?? assert.fail();
    const found = new Map(pathsToExamine(cluster.view, nodeId).map((path) => [path, storage]));
    cluster.commit((tx) => storePathChanges(tx, pathChanges(tx, nodeId, found)));
    reportAnonymousVolumes(cluster, "/data");
    assert.deepEqual(
      tasks().map(({ id }) => id),
      before.map(({ id }) => id),
    );
    const homes = cluster.view.volumes.all().flatMap((copy) => (isHostPath(copy.name) ? copy.homeOf : []));
    assert.equal(homes.includes("hostpath") && homes.includes("device"), storage === HostStorage.LOCAL);

    for (const { id } of services)
      cluster.updateService(id, (spec) => ({ ...spec, task: { ...spec.task, forceUpdate: 99 } }));
    cluster.settle();
    assert.deepEqual(
      tasks().map((task) => [task.nodeId, task.spec.forceUpdate]),
      before.map((task) => [task.nodeId, 99]),
    );
  });

test("services and tasks with published ports keep their update times when the ports are marked as open", async () => {
  const cluster = await open();
  cluster.newLeader();
  cluster.settle();
  const services = () => cluster.view.services.all().filter(({ spec }) => spec.endpoint.ports.length > 0);
  const tasks = () => services().flatMap(({ id }) => cluster.running(id));
  const times = () => [...services(), ...tasks()].map(({ id, meta }) => [id, meta.updatedAtMs]);
  const before = times();
  cluster.nowMs += 1_000;
  await migrateState(cluster.store);
  cluster.newLeader();
  cluster.settle();
  for (const ports of [services().flatMap(({ endpoint }) => endpoint?.ports ?? []), tasks().flatMap((t) => t.ports)])
    assert.deepEqual(new Set(ports.map(({ behindFirewall }) => behindFirewall)), new Set([false]));
  assert.deepEqual(times(), before);
});
