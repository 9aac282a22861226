// Tests how `volume restore --at` and `volume snapshots` find a volume's earlier states, and who may use them.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { originOf } from "../../../../../../manager/mechanisms/volumes/origin.ts";
import { preconditionError, unavailable } from "../../../../../../proto/base/errors.ts";
import { VolumeSupport } from "../../../../../../proto/gen/objects.ts";
import { NodeVolumeHistory } from "../../../../../../proto/gen/volume-history.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { parseVolumeTime } from "../../../../../../proto/model/volume/time.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { local } from "../../../../../support/clusters/volume-cluster.ts";

const MINUTE_MS = 60_000;
const volume = "shop_data";
const idOf = (minutes: number): string => String(minutes).padStart(12, "a");

interface Shop {
  readonly cluster: BackupCluster;
  /** By node: the ages of its snapshots in minutes, which are also their IDs. */
  readonly ages: Record<string, readonly number[]>;
  readonly skewMs: Record<string, number>;
  readonly home: string;
  readonly replica: string;
  readonly backUp: (minutes: number, more?: object) => string;
}

function setVersion(cluster: BackupCluster, id: string, engineVersion: string): void {
  const volumeSupport = VolumeSupport.create({ btrfs: true, restic: true, rsync: true });
  cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion, volumeSupport } }));
}

/** Service shop_db has run for a day. */
async function open(
  t: TestContext,
  volumeOptions: Record<string, string> = { size: "1G", replicas: "2" },
): Promise<Shop> {
  const cluster = await BackupCluster.open(t);
  const [ages, skewMs]: [Shop["ages"], Shop["skewMs"]] = [{}, {}];
  for (const { id } of cluster.view.nodes.all()) setVersion(cluster, id, VERSION);
  cluster.stacks.set(volume, "shop");
  cluster.start("shop_db", [local(volume, { volumeOptions })], { labels: { [STACK_LABEL]: "shop" } });
  await cluster.pass();
  await cluster.pass(1_440 * MINUTE_MS);
  cluster.streams = {
    async *connect({ nodeId }) {
      const nowMs = cluster.nowMs + (skewMs[nodeId] ?? 0);
      const snapshots = (ages[nodeId] ?? []).map((age) => ({
        id: idOf(age),
        kind: "timed",
        createdAtMs: nowMs - age * MINUTE_MS,
      }));
      const lineage = cluster.disks.get(`${nodeId}.${volume}`)?.lineage;
      const history = NodeVolumeHistory.create({ snapshots, nowMs, lineage, stack: "shop" });
      yield await Promise.resolve({ frame: { $case: "volumes", value: { volumes: [], history } } } as const);
    },
  };
  const home = cluster.first("shop_db").nodeId;
  const copies = cluster.view.volumes.byName(volume);
  const series = `own.${originOf(copies.find(({ nodeId }) => nodeId === home) ?? assert.fail())}`;
  const backUp: Shop["backUp"] = (minutes, more) =>
    cluster
      .addBackup({ volume, stack: "shop", series, createdAtMs: cluster.nowMs - minutes * MINUTE_MS, ...more })
      .slice(0, 8);
  return { cluster, ages, skewMs, home, backUp, replica: copies.find(({ nodeId }) => nodeId !== home)?.nodeId ?? "" };
}

test("only a duration is left to the leader's clock", () => {
  const nowMs = Date.UTC(2027, 0, 10, 12);
  assert.deepEqual(
    ["10m", "2027-01-10T11:00:00Z", "0123456789ab"].map((text) => parseVolumeTime(text, nowMs).time),
    [
      { $case: "agoMs", value: 10 * MINUTE_MS },
      { $case: "atMs", value: nowMs - 60 * MINUTE_MS },
      { $case: "snapshotId", value: "0123456789ab" },
    ],
  );
  assert.throws(() => parseVolumeTime("soon", nowMs), /invalid value for "--at"/);
});

test("a deployer restores the home's nearest earlier snapshot without flags, whatever its clock says", async (t) => {
  const { ages, cluster, home, replica, skewMs } = await open(t);
  Object.assign(ages, { [home]: [30, 11, 9], [replica]: [40, 10] });
  skewMs[home] = -5 * MINUTE_MS;
  cluster.errors.set("list", preconditionError("the bucket is gone"));
  await cluster.fails(`restore ${volume} --at 10m`, /no access/, "blog");
  await cluster.fails(`snapshots ${volume}`, /no access/, "blog");
  await cluster.fails(`restore ${volume} --at 10m --as blog_data`, /no access/, "shop");
  await cluster.fails(`restore ${volume} --at 2099-01-01`, /in the future/);
  assert.deepEqual(
    (await cluster.ok(`snapshots ${volume} -q`, "shop")).trim().split("\n"),
    [40, 30, 11, 10, 9].map(idOf),
  );
  const { id } = cluster.first("shop_db");
  assert.match(
    await cluster.ok(`restore ${volume} --at 10m`, "shop"),
    new RegExp(`from snapshot ${idOf(11)} of .*11 minutes ago`),
  );
  assert.notEqual(cluster.first("shop_db").id, id);
  assert.match(await cluster.ok(`restore ${volume} --at 35m`), new RegExp(idOf(40)));
  assert.partialDeepStrictEqual(
    cluster.view.volumeRestores
      .all()
      .map(({ nodeId, source }) => `${source?.nodeId}>${nodeId}`)
      .sort(),
    [`${home}>${home}`, `${replica}>${home}`].sort(),
  );
});

test("--as overwrites only when asked to, and no older node gets the job", async (t) => {
  const { ages, cluster, home } = await open(t);
  ages[home] = [11];
  await cluster.ok(`restore ${volume} --at 10m --as old`);
  await cluster.fails(`restore ${volume} --at 10m --as old`, /add --overwrite/);
  await cluster.ok(`restore ${volume} --at ${idOf(11)} --as old --overwrite`);
  setVersion(cluster, home, "0.4.0");
  await cluster.fails(`restore ${volume} --at 10m`, /needs tsswarm 0.5.0/);
});

test("what is out of reach neither blocks a good snapshot nor leads to a much older one", async (t) => {
  const { ages, backUp, cluster, home, replica } = await open(t);
  Object.assign(ages, { [home]: [300], [replica]: [600] });
  const backup = backUp(900);
  await cluster.fails(`restore ${volume} --at 20h`, new RegExp(`the oldest is backup ${backup}`));
  cluster.lose(replica);
  assert.match(await cluster.ok(`restore ${volume} --at 10m --as old`), new RegExp(idOf(300)));
  await cluster.fails(`restore ${volume} --at 6h`, new RegExp(`is down.* --backup ${backup}`));
  const { err, out } = await cluster.cli(`snapshots ${volume} -q`);
  assert.equal(out.trim(), idOf(300));
  assert.match(err, /is down, so its snapshots are not listed/);
});

test("the list names a node that is up but does not answer", async (t) => {
  const { ages, cluster, home, replica } = await open(t);
  Object.assign(ages, { [home]: [3], [replica]: [6] });
  const { streams } = cluster;
  cluster.streams = {
    connect(target, ...rest) {
      if (target.nodeId === replica) throw unavailable("it has no session");
      return streams.connect(target, ...rest);
    },
  };
  const { err, out } = await cluster.cli(`snapshots ${volume} -q`);
  assert.equal(out.trim(), idOf(3));
  assert.match(err, /did not answer \(it has no session\), so its snapshots are not listed/);
});

test("a plain volume offers only its own backups, also those from before a restore", async (t) => {
  const { backUp, cluster } = await open(t, {});
  backUp(50, { series: "own.new-1-other" });
  const own = backUp(40);
  backUp(30, { stack: "shop_eu" });
  backUp(25, { clusterId: "other" });
  await cluster.fails(`restore ${volume} --at 45m`, new RegExp(`oldest is backup ${own}.*volume convert`));
  await cluster.fails(`snapshots ${volume}`, /volume convert shop_data.*volume backups/);
  for (const _ of [1, 2]) assert.match(await cluster.ok(`restore ${volume} --at 10m`), new RegExp(`backup ${own}`));
  await cluster.fails(`restore ${volume} --at 45m`, new RegExp(`oldest is backup ${own}`));
});
