// The limits that the leader gives to volumes that grow by themselves.

import assert from "node:assert/strict";
import { test } from "node:test";
import { User, UserRole } from "../../../../proto/gen/users.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../proto/model/users/user.ts";
import { CAPACITY_BYTES_MAX } from "../../../../proto/model/volume/sized.ts";
import { EpochCluster, replicated } from "../../../support/clusters/epoch-cluster.ts";

const [MIB, GIB] = [2 ** 20, 2 ** 30];
const auto = (name: string) => replicated(name, { size: "auto" });

test("the limit follows the mount in both directions without a restart, and survives a failover", () => {
  const cluster = new EpochCluster();
  const task = cluster.start("db", [auto("data")]);
  const stateOn = (node: string) => {
    const { capacityBytes, growthLimitBytes } = cluster.disks.get(`${node}.data`) ?? {};
    return [capacityBytes, growthLimitBytes];
  };
  const change = (options: Record<string, string>) => {
    cluster.commit((tx) => {
      const service = tx.services.get("db");
      const spec = withMounts(service.spec, [replicated("data", options)]);
      tx.services.update({ ...service, spec, specVersion: service.specVersion + 1 });
    });
    cluster.settle(60_000);
    cluster.settle(60_000);
    assert.deepEqual([cluster.first("db").id, cluster.jobs()], [task.id, ["replicate b"]]);
    return stateOn("a");
  };
  assert.deepEqual(stateOn("a"), [256 * MIB, CAPACITY_BYTES_MAX]);
  assert.deepEqual(change({ size: "auto", "max-size": "5G" }), [256 * MIB, 5 * GIB]);
  assert.deepEqual(change({ size: "auto" }), [256 * MIB, CAPACITY_BYTES_MAX]);
  assert.deepEqual(change({ size: "2G" }), [2 * GIB, undefined]);
  assert.deepEqual(change({ size: "auto" }), [2 * GIB, CAPACITY_BYTES_MAX]);
  cluster.lose("a");
  cluster.failover("data", { force: true });
  cluster.settle(60_000);
  assert.deepEqual([cluster.first("db").nodeId, ...stateOn("b")], ["b", 2 * GIB, CAPACITY_BYTES_MAX]);
});

test("a deployer's volumes never get more than the quota together, and one can use nearly all of it", () => {
  const cluster = new EpochCluster();
  const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"], limits: { volumeBytes: 8 * GIB } };
  cluster.commit((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
  const names = ["shop_data", "shop_logs"];
  for (const name of names) cluster.stacks.set(name, "shop");
  const { nodeId } = cluster.start("shop_db", names.map(auto), { labels: { [STACK_LABEL]: "shop" } });
  const diskOf = (name: string) => cluster.disks.get(`${nodeId}.${name}`);
  for (let step = 0; step < 8; step++) {
    cluster.settle(1_000);
    const [data = Infinity, logs = Infinity] = names.map((name) => diskOf(name).growthLimitBytes);
    assert.ok(2 * (data + logs) <= 8 * GIB, `step ${step}: ${data} and ${logs}`);
    cluster.setDisk(`${nodeId}.shop_data`, { ...diskOf("shop_data"), capacityBytes: data });
  }
  assert.ok(diskOf("shop_data").capacityBytes >= 3.6 * GIB);
});
