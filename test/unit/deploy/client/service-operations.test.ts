// Tests the service operations as a script uses them, against the real control API.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { OperationClient } from "../../../../deploy/client/operation.ts";
import { convergeService } from "../../../../deploy/client/operations/service/converge.ts";
import { createService, planCreateService } from "../../../../deploy/client/operations/service/create.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import { planRollbackService } from "../../../../deploy/client/operations/service/rollback.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { planUpdateService, updateService } from "../../../../deploy/client/operations/service/update.ts";
import { UpdateCluster, image, replicas } from "../../../support/clusters/update-cluster.ts";
import { routed } from "../../../support/clusters/canary-cluster.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";

const DIGEST = `sha256:${"ab".repeat(32)}`;
const SPEC = { name: "web", task: { container: { image: "web:1" } } };
const ignore = (): void => undefined;

function clientFor(cluster: UpdateCluster, onLookup: () => unknown = ignore): OperationClient {
  const resolveImage = async (): Promise<object> => {
    await onLookup();
    return { digest: DIGEST, platforms: [], warning: "" };
  };
  return {
    control: () => Promise.resolve(cluster.client),
    local: () => Promise.resolve({ resolveImage }),
    clock: skippingClock(),
    now: () => 0,
    signal: new AbortController().signal,
  } as unknown as OperationClient;
}

test("a name and an image make a service, whose wait ends with its monitor period", async () => {
  const cluster = new UpdateCluster();
  const client = clientFor(cluster);
  const kinds = new Set<string>();
  await createService(client, { spec: { ...SPEC, update: { monitorMs: 2_002 } } }, ({ kind }) => {
    kinds.add(kind);
    if (kind === "accepted") cluster.pass(1);
  });
  assert.deepEqual([...kinds], ["accepted", "converging", "tasks"]);
  assert.deepEqual([cluster.images(), cluster.web.spec.task.container.imageDigest], ["web:1", DIGEST]);
  assert.equal(client.clock.monotonicMs(), 2_002);
});

test("an update keeps a concurrent change, and looks its image up once", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  let lookups = 0;
  const client = clientFor(cluster, () => cluster.update([replicas(4 + (lookups += 1))]));
  const { spec } = await updateService(client, { ref: "web", image: "web:2", detach: true }, ignore);
  assert.deepEqual([spec.task.container.imageDigest, replicasOf(spec), lookups], [DIGEST, 5, 1]);
});

test("an image that `edit` sets never keeps the old digest", async () => {
  const client = clientFor(new UpdateCluster());
  await createService(client, { spec: SPEC, detach: true }, ignore);
  const request = { ref: "web", edit: image("web:2"), replicas: 2, resolveImage: "never", detach: true } as const;
  const { spec } = await updateService(client, request, ignore);
  assert.deepEqual([imageWithDigest(spec.task.container), replicasOf(spec)], ["web:2", 2]);
});

test("`edit` may change its argument in place", async () => {
  const cluster = new UpdateCluster();
  // As from a daemon, the service is not frozen.
  const getService = () => Promise.resolve(structuredClone(cluster.web));
  const client = { ...clientFor(cluster), control: () => Promise.resolve({ ...cluster.client, getService }) };
  await createService(client, { spec: SPEC, detach: true }, ignore);
  for (const [name, returnsSpec] of [
    ["web:2", true],
    ["web:3", false],
  ]) {
    const edit = (spec: { task: { container: { image: string } } }) => {
      spec.task.container.image = name;
      return returnsSpec ? spec : undefined;
    };
    const { spec } = await updateService(client, { ref: "web", edit, resolveImage: "never", detach: true }, ignore);
    assert.equal(imageWithDigest(spec.task.container), name);
  }
});

/** Waits for the service. The first watch breaks after its snapshot, and misses `meanwhile`. */
function convergeAcrossOutage(cluster: UpdateCluster, meanwhile: () => Promise<unknown>) {
  let watches = 0;
  async function* watch(...call: Parameters<typeof cluster.client.watch>) {
    watches += 1;
    if (watches === 2) await meanwhile();
    for await (const message of cluster.client.watch(...call)) {
      yield message;
      if (watches === 1 && message.changes.length === 0) throw new SwarmError("Unavailable", "the leader changed");
    }
  }
  const client = { ...clientFor(cluster), control: () => Promise.resolve({ ...cluster.client, watch }) };
  return convergeService(client, { serviceId: cluster.web.id }, ignore);
}

test("the wait fails if the service was removed while no watch was open", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  const remove = () => cluster.fake.store.update((tx) => tx.services.remove(cluster.web.id));
  await assert.rejects(convergeAcrossOutage(cluster, remove), /service was removed before it converged/);
});

test("the wait forgets the tasks that were deleted while no watch was open", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  const remove = () => cluster.fake.store.update((tx) => tx.tasks.all().map(({ id }) => tx.tasks.remove(id)));
  await assert.rejects(convergeAcrossOutage(cluster, remove), /did not converge: 0 out of/);
});

test("plans leave nothing behind, whether they succeed or fail", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  await cluster.update([routed]);
  const client = clientFor(cluster);
  const state = () =>
    cluster.fake.store.update((tx) => [tx.version, tx.services.all(), tx.revisions.all(), tx.clusters.all()]);
  const before = structuredClone(await state());
  await planCreateService(client, { spec: { ...SPEC, name: "other" } }, ignore);
  await planUpdateService(client, { ref: "web", image: "web:2", canary: 1 }, ignore);
  await planRollbackService(client, { ref: "web" });
  await assert.rejects(planCreateService(client, { spec: SPEC }, ignore), { code: "AlreadyExists" });
  assert.deepEqual(await state(), before);
});

test("a rollback's plan shows the route that it removes", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  await cluster.update([routed]);
  const { differences } = await planRollbackService(clientFor(cluster), { ref: "web" });
  assert.match(differences.join("\n"), /^- route/m);
});
