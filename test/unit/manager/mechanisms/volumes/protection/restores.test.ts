// Restores and rollbacks with data of a failover group, and the loss of its home meanwhile.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isLease } from "../../../../../../manager/mechanisms/volumes/failover/leases.ts";
import { VolumeRestore_Phase as Phase } from "../../../../../../proto/gen/backups.ts";
import { NodeRole } from "../../../../../../proto/gen/specs.ts";
import { replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { DATA, RewindCluster } from "../../../../../support/clusters/rewind-cluster.ts";
import { arm } from "./cluster.ts";

const FILES = "shop_files";
const ROLLBACK = "rollback shop --with-data --yes";
const mounts = [DATA, FILES].map((name) => ({
  ...replicated(name, { "failover-max-loss": "30s" }),
  target: `/${name}`,
}));

const homes = ({ view }: RewindCluster) => view.volumes.all().filter(({ homeOf }) => homeOf.length > 0);
const problems = (cluster: RewindCluster) => homes(cluster).map(({ protection }) => protection?.problem);

async function protectedShop(): Promise<RewindCluster> {
  const cluster = new RewindCluster();
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({
      ...node,
      role: NodeRole.MANAGER,
      spec: { ...node.spec, role: NodeRole.MANAGER },
    }));
  for (const version of [1, 2]) await cluster.deploy(version, { mounts });
  cluster.takeSnapshot(DATA);
  arm(cluster);
  assert.deepEqual(problems(cluster), ["", ""]);
  return cluster;
}

function failsOver(cluster: RewindCluster): void {
  const standbyId = homes(cluster)[0]?.protection?.standbyNodeId;
  cluster.lose(cluster.homeId);
  cluster.settle();
  cluster.settle(30_000);
  assert.deepEqual(
    [...homes(cluster), ...cluster.running(cluster.view.services.byName("shop_db")[0]?.id ?? "").slice(-1)].map(
      ({ nodeId }) => nodeId,
    ),
    [standbyId, standbyId, standbyId],
  );
}

test("a rollback with data replaces the group's lease by one for the restored copies", async () => {
  const cluster = await protectedShop();
  const before = cluster.view.volumeJobs.all().find(isLease);
  const { code, err } = await cluster.tsswarm(ROLLBACK);
  assert.equal(code, 0, err);
  cluster.settle(1_000);
  assert.equal(cluster.state, "schema:1 web:1 web:1");
  const [data, files] = homes(cluster).map(({ disk }) => disk?.epoch);
  const lease = cluster.view.volumeJobs.all().find(isLease);
  assert.notEqual(lease?.id, before?.id);
  assert.partialDeepStrictEqual(lease?.work?.value, { epoch: data, others: [{ name: FILES, epoch: files }] });
  arm(cluster);
  assert.deepEqual(problems(cluster), ["", ""]);
  failsOver(cluster);
});

test("a group fails over if its home is lost while it installs a restore, which then has no effect", async () => {
  const cluster = await protectedShop();
  const { homeId } = cluster;
  const at = new Date(cluster.nowMs).toISOString();
  cluster.fault = ({ work }) => (work?.$case === "activate" && work.value.stagedId !== "" ? "wait" : undefined);
  const { code, err } = await cluster.tsswarm(`volume restore ${DATA} --at ${at} --alone --overwrite --stop --detach`);
  assert.equal(code, 0, err);
  cluster.until(() => cluster.view.volumeRestores.all()[0]?.phase === Phase.INSTALLING);
  const [{ epoch, id } = assert.fail()] = cluster.view.volumeRestores.all();
  cluster.setDisk(`${homeId}.${DATA}`, { epoch });
  failsOver(cluster);
  assert.equal(cluster.view.volumeRestores.get(id)?.phase, Phase.FAILED);
  cluster.bringBack(homeId);
  cluster.settle();
  assert.notEqual(cluster.homeId, homeId);
  assert.ok(!cluster.states(DATA).includes(`${homeId}: active`));
});

test("a rollback with data whose home is lost meanwhile fails, and the later release runs on the standby", async () => {
  const cluster = await protectedShop();
  cluster.fault = ({ work }) => (work?.$case === "activate" && work.value.stagedId !== "" ? "wait" : undefined);
  const { code, err } = await cluster.tsswarm(`${ROLLBACK} --detach`);
  assert.equal(code, 0, err);
  cluster.until(() => cluster.view.volumeRestores.all().some(({ phase }) => phase === Phase.INSTALLING));
  failsOver(cluster);
  cluster.finish();
  assert.match(cluster.state, /^schema:2 (web:2 ?)+$/);
});
