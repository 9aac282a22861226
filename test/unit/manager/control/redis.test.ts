// Tests the cluster's Redis setting: storage, validation, and which nodes receive it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setRedis } from "../../../../manager/control/redis-setting.ts";
import { CredentialSet } from "../../../../manager/dispatcher/credential-set.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { Cluster, Node } from "../../../../proto/gen/objects.ts";
import type { SetRedisRequest } from "../../../../proto/gen/redis.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { DAY_MS } from "../../../../proto/model/redis/sink.ts";
import { normalizeCluster, normalizeNode } from "../../../../proto/model/objects.ts";
import { memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { MemorySink } from "../../../support/agent/memory-sink.ts";

test("a failed Redis check changes nothing, and omitted settings are kept", async () => {
  const store = memoryStore(new ManualClock());
  const deps = { store, random: seededRandom(1), redis: new MemorySink() };
  const set = (request: Partial<SetRedisRequest>): Promise<unknown> =>
    setRedis(deps, { remove: false, ...request }, new AbortController().signal);
  await store.update((tx) => {
    tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1" })));
    tx.nodes.create(normalizeNode(Node.create({ id: "n1" })));
  });

  await assert.rejects(set({ retentionMs: DAY_MS }), /has no Redis/);
  await assert.rejects(set({ url: "redis://a", caPem: "ca" }), /is for TLS/);
  await assert.rejects(set({ url: "redis://a", retentionMs: 0 }), /from 1d to 730d/);
  await set({ url: "rediss://a", caPem: "ca" });
  await set({ url: "rediss://b" });
  deps.redis.isAway = true;
  await assert.rejects(set({ url: "rediss://c" }), /does not answer/);
  await set({ retentionMs: DAY_MS });

  const value = { url: "rediss://b", caPem: "ca", retentionMs: DAY_MS, clusterId: "c1" };
  assert.partialDeepStrictEqual(new CredentialSet("n1").changes(store.view()), [{ item: { value } }]);
  assert.ok(Buffer.concat([...store.save()]).includes(value.url));
});

test("with a workers' URL, only managers get the managers' password", async () => {
  const store = memoryStore(new ManualClock());
  const deps = { store, random: seededRandom(1), redis: new MemorySink() };
  const set = async (request: Partial<SetRedisRequest>): Promise<string> =>
    (await setRedis(deps, { remove: false, ...request }, new AbortController().signal)).warnings.join("\n");
  const node = (id: string, role: NodeRole) =>
    normalizeNode(Node.fromPartial({ id, role, description: { hostname: id } }));
  await store.update((tx) => {
    tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1" })));
    tx.nodes.create(node("m1", NodeRole.MANAGER));
    tx.nodes.create(node("w1", NodeRole.WORKER));
  });
  const [url, workerUrl] = ["redis://m:reads@a", "redis://w:writes@a"];
  const worker = new CredentialSet("w1");
  const sent = (to: CredentialSet): string => JSON.stringify(to.changes(store.view()));
  assert.match(await set({ url }), /^every worker can read all records.*\ncapsules in Redis contain/);
  assert.match(sent(worker), /reads/);

  await assert.rejects(set({ workerUrl: "redis://w:reads@a" }), /contains the managers' password/);
  await assert.rejects(set({ workerUrl, url: "redis://a" }), /has no password/);
  assert.match(await set({ workerUrl }), /^workers have had the managers' Redis password: change it[^\n]*$/);
  await assert.rejects(set({ url: "redis://m:reads@b" }), /is for redis:..a:6379, not redis:..b:6379: give both/);
  assert.match(sent(worker), /^(?!.*reads).*writes/);
  assert.ok(worker.isCurrent(store.view()));
  assert.match(sent(new CredentialSet("m1")), /reads/);
  assert.equal(await set({ url: "redis://m:rotated@a" }), "");
  assert.doesNotMatch(sent(worker), /rotated/);

  assert.match(await set({ workerUrl: "" }), /^every worker can read/);
  assert.match(sent(worker), /^(?!.*writes).*rotated/);
});
