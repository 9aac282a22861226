// Tests the cluster's Redis setting: storage, validation, and which nodes receive it.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setRedis } from "../../../../manager/lifecycle/cluster/redis-setting.ts";
import { CredentialSet } from "../../../../manager/mechanisms/dispatcher/credential-set.ts";
import { monitoringRisks } from "../../../../manager/features/readiness/protection.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { Cluster, Node } from "../../../../proto/gen/objects.ts";
import { RedisSetting, type SetRedisRequest } from "../../../../proto/gen/redis.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { DAY_MS } from "../../../../proto/model/redis/sink.ts";
import { normalizeCluster, normalizeNode, normalizeRedisSetting } from "../../../../proto/model/objects.ts";
import { memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { MemorySink } from "../../../support/agent/memory-sink.ts";

const GUIDE = readFileSync(new URL("../../../../docs/guide/redis.md", import.meta.url), "utf8");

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
  const urls = (host: string) => ({ url: `rediss://m:reads@${host}`, workerUrl: `rediss://w:writes@${host}` });
  const acl = /user tsswarm-worker on >WORKER-PASSWORD (.*)/.exec(GUIDE)?.[1];
  await assert.rejects(set({ url: urls("a").url }), ({ message }: Error) => message.includes(`>PASSWORD ${acl}" to`));
  await set({ ...urls("a"), caPem: "ca" });
  await set(urls("b"));
  deps.redis.isAway = true;
  await assert.rejects(set(urls("c")), /does not answer/);
  await set({ retentionMs: DAY_MS });

  const value = { url: urls("b").workerUrl, caPem: "ca", retentionMs: DAY_MS, clusterId: "c1" };
  assert.partialDeepStrictEqual(new CredentialSet("n1").changes(store.view()), [{ item: { value } }]);
  assert.ok(Buffer.concat([...store.save()]).includes(value.url));
});

test("a stored setting without a workers' URL works and is listed, and with one only managers get their password", async () => {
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
  const isListed = (): boolean => monitoringRisks(store.view()).some(({ id }) => id === "redis-shared-user");
  const stored = RedisSetting.create({
    id: "r1",
    clusterId: "c1",
    url,
    address: "redis://a:6379",
    retentionMs: DAY_MS,
  });
  await store.update((tx) => tx.redisSettings.create(normalizeRedisSetting(stored)));
  assert.equal(await set({ retentionMs: 2 * DAY_MS }), "");
  assert.match(sent(worker), /reads/);
  assert.ok(isListed());
  await assert.rejects(set({ url: "redis://m:other@a" }), /workers need a write-only Redis user/);

  await assert.rejects(set({ workerUrl: "redis://w:reads@a" }), /contains the managers' password/);
  await assert.rejects(set({ workerUrl, url: "redis://a" }), /has no password/);
  assert.match(await set({ workerUrl }), /^workers have had the managers' Redis password: change it[^\n]*$/);
  await assert.rejects(set({ url: "redis://m:reads@b" }), /is for redis:..a:6379, not redis:..b:6379: give both/);
  assert.match(sent(worker), /^(?!.*reads).*writes/);
  assert.ok(worker.isCurrent(store.view()));
  assert.match(sent(new CredentialSet("m1")), /reads/);
  assert.equal(await set({ url: "redis://m:rotated@a" }), "");
  assert.doesNotMatch(sent(worker), /rotated/);

  await assert.rejects(set({ workerUrl: "" }), /workers need a write-only Redis user/);
  assert.ok(!isListed());
});
