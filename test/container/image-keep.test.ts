// Prune and rmi keep the images that services need and that no registry has, even when no manager is reachable.

import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterNeeds } from "../../agent/image/cleanup/cluster-needs.ts";
import type { ImageStore, ImageStoreOptions } from "../../agent/image/store/image-store.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { type ImageNeed, matchNeeds } from "../../proto/model/image/needs.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { FakeOrigin } from "../support/agent/fake-origin.ts";
import { load, openStore, pull, refused, signal, statuses } from "./support/image-archives.ts";
import { base, dockerArchive, layerOf, webOne, webTwo } from "./support/image-recipes.ts";

const PULLED = "registry.example/web:1";

interface Cluster {
  isMember: boolean;
  needs: ImageNeed[];
  /** If set, the leader fails every request with this error. */
  failure?: SwarmError;
  afterAnswer?: () => Promise<void> | void;
}

/** A node with web:1 and web:2 loaded. */
async function node(
  options: Partial<ImageStoreOptions> = {},
): Promise<{ store: ImageStore; cluster: Cluster; registry: FakeOrigin }> {
  const cluster: Cluster = { isMember: true, needs: [] };
  const registry = new FakeOrigin();
  const { store } = await openStore(undefined, {
    ...options,
    registryOf: () => registry,
    needed: clusterNeeds({
      isMember: () => cluster.isMember,
      queryLeader: async (held) => {
        if (cluster.failure !== undefined) throw cluster.failure;
        const answer = matchNeeds(cluster.needs, held);
        await cluster.afterAnswer?.();
        return answer;
      },
    }),
  });
  await load(store, dockerArchive([webOne, webTwo]));
  return { store, cluster, registry };
}

function need(image: string, imageDigest?: string, forRollback = false): ImageNeed {
  return { service: "shop", container: { image, imageDigest }, forRollback };
}

async function afterPrune(store: ImageStore): Promise<readonly string[]> {
  await store.prune({ all: true }, signal);
  return (await store.list()).flatMap(({ tags }) => tags).sort();
}

test("prune keeps an untagged image while a service can roll back to it, and says why", async () => {
  const { store, cluster } = await node();
  const { id, digest } = await store.inspect("web:1");
  await store.tag("web:2", "web:1");
  cluster.needs = [need("web:1", digest, true)];
  assert.deepEqual(await store.prune({ all: false }, signal), {
    untagged: [],
    deleted: [],
    freedBytes: 0,
    kept: [`Kept image ${id.slice(7, 19)}: service shop needs it for a rollback, and no registry is known to have it`],
  });
  cluster.needs = [];
  assert.equal((await store.prune({ all: false }, signal)).deleted[0], id);
});

test("prune removes the tags of an image in use, except those that something names, or the last", async () => {
  const [used, named] = [new Map<string, number>(), ["docker.io/library/web:a"]];
  const { store, cluster } = await node({ inUse: () => used, namedByContainers: () => named });
  const { id, digest } = await store.inspect("web:1");
  used.set(id, 1);
  for (const tag of ["z", "b", "a"]) await store.tag(id, `web:${tag}`);
  const untagged = async (all: boolean): Promise<unknown> => (await store.prune({ all }, signal)).untagged;
  assert.deepEqual(await untagged(false), []);
  cluster.failure = new SwarmError("Unavailable", "no session");
  assert.deepEqual(await untagged(true), []);
  delete cluster.failure;
  cluster.needs = [need("web:1"), need(`web:b@${digest}`, digest, true)];
  assert.deepEqual(await afterPrune(store), ["web:1", "web:a", "web:b"]);
  cluster.needs = [];
  named.pop();
  assert.deepEqual(await untagged(true), ["web:1", "web:a"]);
});

test("a service that is not pinned keeps the image that has its name or id", async () => {
  const { store, cluster } = await node();
  cluster.needs = [need("docker.io/library/web:1"), need((await store.inspect("web:2")).id.slice(7, 19))];
  assert.deepEqual(await afterPrune(store), ["web:1", "web:2"]);
  cluster.needs.pop();
  assert.deepEqual(await afterPrune(store), ["web:1"]);
});

test("a needed image is pruned only if the service's registry has it now", async () => {
  const { store, cluster, registry } = await node();
  const root = registry.image([layerOf("pulled", Buffer.from("pulled"))]);
  await pull(store, { root, origins: [registry], name: PULLED });
  cluster.needs = [need("other.example/web:1", root.digest)];
  assert.deepEqual(await afterPrune(store), [PULLED]);
  cluster.needs = [need(PULLED, root.digest)];
  const manifest = registry.blobs.get(root.digest) ?? assert.fail("the registry has the manifest");
  registry.blobs.delete(root.digest);
  assert.deepEqual(await afterPrune(store), [PULLED]);
  registry.blobs.set(root.digest, manifest);
  assert.deepEqual(await afterPrune(store), []);
});

test("without a manager only what a registry has is removed, until the node leaves the cluster", async () => {
  const { store, cluster, registry } = await node();
  await pull(store, { root: registry.image([layerOf("pulled", Buffer.from("pulled"))]), origins: [registry] });
  cluster.failure = new SwarmError("Unavailable", "no session");
  assert.deepEqual(await afterPrune(store), ["web:1", "web:2"]);
  await refused(
    store.remove("web:1", { force: false }, signal),
    /must be forced.*no manager is reachable/,
    "FailedPrecondition",
  );
  await store.tag("web:1", "spare:1");
  await store.remove("spare:1", { force: false }, signal);
  cluster.isMember = false;
  assert.deepEqual(await afterPrune(store), []);
});

test("a service that is created, or an image that arrives, during a prune is not overlooked", async () => {
  const { store, cluster } = await node();
  cluster.afterAnswer = async () => {
    cluster.needs = [need("web:2")];
    await load(store, dockerArchive([{ layers: [base], tags: ["late:1"], config: { Labels: { late: "yes" } } }]));
  };
  assert.deepEqual(await afterPrune(store), ["late:1", "web:2"]);
});

test("rmi must be forced to delete a needed image, or to remove the tag that a service finds it by", async () => {
  const { store, cluster } = await node();
  const { id, digest } = await store.inspect("web:1");
  const remove = (ref: string, force = false): Promise<unknown> => store.remove(ref, { force }, signal);
  cluster.needs = [need("web:1", digest), need("web:2")];
  for (const ref of ["web:1", id])
    await refused(
      remove(ref),
      /^conflict: unable to delete web:1 \(must be forced\) - service shop needs it/,
      "FailedPrecondition",
    );
  await store.tag("web:1", "one:1");
  await remove("web:1");
  await store.tag("web:2", "two:1");
  await refused(remove("web:2"), /unable to remove repository reference "web:2" .* service shop/, "FailedPrecondition");
  await remove("two:1");
  await remove("one:1", true);
  assert.deepEqual(
    (await store.list()).flatMap(({ tags }) => tags),
    ["web:2"],
  );
});

test("a replica fetches the layers that the node has only in another form, so that it can be sent on", async () => {
  const { store } = await node();
  const peer = new FakeOrigin({ name: "node m1", repository: undefined });
  const root = peer.image([base, layerOf("app", Buffer.from("app"))]);
  const request = { reference: parseImageReference(`app@${root.digest}`), root, origins: [peer] };
  await statuses(store.pull(request, signal));
  assert.ok(!store.digests().includes(root.digest));
  assert.deepEqual(
    store.inventory().filter(({ digest }) => digest === root.digest),
    [{ digest: root.digest, publishedIn: [], isLocal: false }],
  );
  await statuses(store.pull({ ...request, isReplica: true }, signal));
  assert.ok(store.digests().includes(root.digest));
});
