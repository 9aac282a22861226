// Tests the cluster's Redis setting: storage, validation, and which nodes receive it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setRedis } from "../../../../manager/control/redis-setting.ts";
import { CredentialSet } from "../../../../manager/dispatcher/credential-set.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { Cluster, Node } from "../../../../proto/gen/objects.ts";
import type { SetRedisRequest } from "../../../../proto/gen/redis.ts";
import { DAY_MS } from "../../../../proto/model/redis/sink.ts";
import { normalizeCluster, normalizeNode } from "../../../../proto/model/objects.ts";
import { memoryStore } from "../../../support/cluster-state.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { MemorySink } from "../../../support/memory-sink.ts";

test("a failed Redis check changes nothing, omitted settings are kept, and older nodes do not get the setting", async () => {
  const store = memoryStore(new ManualClock());
  const deps = { store, random: seededRandom(1), redis: new MemorySink() };
  const set = (request: Partial<SetRedisRequest>): Promise<unknown> =>
    setRedis(deps, { remove: false, ...request }, new AbortController().signal);
  await store.update((tx) => {
    tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1" })));
    for (const id of ["0.1.0", "0.2.0"])
      tx.nodes.create(normalizeNode(Node.create({ id, description: { engineVersion: id } })));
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
  assert.partialDeepStrictEqual(new CredentialSet("0.2.0").changes(store.view()), [{ item: { value } }]);
  assert.deepEqual(new CredentialSet("0.1.0").changes(store.view()), []);
  assert.ok(Buffer.concat([...store.save()]).includes(value.url));
  assert.ok(!Buffer.concat([...store.save("without secrets")]).includes(value.url));
});
