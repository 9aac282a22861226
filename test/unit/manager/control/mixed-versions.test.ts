// Tests what users see while nodes run different versions: lists, errors from an older leader, and placement failures.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Node } from "../../../../proto/gen/objects.ts";
import { NodeRole, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { FeatureFinder } from "../../../../proto/model/feature-finder.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";
import { mixedVersionWarnings } from "../../../../manager/lifecycle/nodes/mixed-versions.ts";
import { checkLeaderSupports } from "../../../../manager/app/rpc/older-leader.ts";
import { formatLevelFilter } from "../../../../manager/mechanisms/placement/filters.ts";
import { NodeLoad } from "../../../../manager/mechanisms/placement/node-load.ts";

function node(hostname: string, engineVersion: string, role: NodeRole = NodeRole.MANAGER): NormalizedNode {
  return normalizeNode(Node.create({ id: hostname, role, description: { hostname, engineVersion } }));
}

test("a mixed cluster reports each node's version, the blocked features and the excluded nodes", () => {
  const same = [node("m1", "0.5.0"), node("m2", "0.5.0"), node("new", "")];
  assert.deepEqual(mixedVersionWarnings(same, 0), []);
  const mixed = [...same, node("m3", "0.4.0"), node("w1", "0.4.0", NodeRole.WORKER)];
  const begin = "the nodes run different versions of tsswarm: 0.4.0 on m3 and w1, 0.5.0 on m1 and m2";
  assert.deepEqual(mixedVersionWarnings(mixed, 0), [
    `${begin}; the new features of 0.5.0 can be used once m3 is upgraded`,
  ]);
  assert.deepEqual(mixedVersionWarnings(mixed, 5), [
    `${begin}; the cluster state requires 0.5.0, so older managers cannot participate until they are upgraded: m3`,
  ]);
  assert.deepEqual(mixedVersionWarnings([...same, node("w1", "0.3.0", NodeRole.WORKER)], 5), [
    "the nodes run different versions of tsswarm: 0.3.0 on w1, 0.5.0 on m1 and m2; nodes before 0.4.0 cannot connect until they are upgraded: w1",
  ]);
  const workers = Array.from({ length: 9 }, (_, at) => node(`w${at}`, "0.4.0", NodeRole.WORKER));
  assert.deepEqual(mixedVersionWarnings([...same, ...workers], 0), [
    "the nodes run different versions of tsswarm: 0.4.0 on w0, w1, w2, w3, w4 and 4 more, 0.5.0 on m1 and m2",
  ]);
});

test("does not forward a request that an older leader would lose data from", () => {
  const finder = new FeatureFinder([
    { level: 2, what: "service create --tty", otherwise: "refuse", fields: ["TaskSpec.container.tty"] },
  ]);
  const spec = (tty: boolean): unknown => ({ spec: { ...ServiceSpec.create(), task: { container: { tty } } } });
  const old = { level: 1, version: "0.1.0", addr: "10.0.0.1:2377" };
  checkLeaderSupports({ name: "createService", request: spec(false) }, old, finder);
  checkLeaderSupports({ name: "createService", request: spec(true) }, { ...old, level: 2 }, finder);
  checkLeaderSupports({ name: "listServices", request: { filters: [] } }, old, finder);
  assert.throws(() => checkLeaderSupports({ name: "updateService", request: spec(true) }, old, finder), {
    code: "FailedPrecondition",
    message:
      /^service create --tty needs every manager at tsswarm 0\.2\.0 or later; the leader at 10\.0\.0\.1:2377 runs 0\.1\.0/,
  });
});

test("a task that needs a newer version is not scheduled on an older node", () => {
  assert.equal(formatLevelFilter(1), undefined);
  const filter = formatLevelFilter(2);
  assert.ok(filter !== undefined);
  const [old, young] = [new NodeLoad(node("w1", "0.1.0"), []), new NodeLoad(node("w2", "0.2.0"), [])];
  assert.equal(filter.accepts(young), true);
  assert.equal(filter.accepts(old), false);
  assert.equal(filter.reason(2), "tsswarm older than 0.2.0 on 2 nodes");
  assert.deepEqual(filter.refusals(young), []);
  assert.deepEqual(filter.refusals(old), [
    { message: "the task needs tsswarm 0.2.0 or later: the node runs 0.1.0", remedy: "upgrade node w1" },
  ]);
});
