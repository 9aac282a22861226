// Tests image sharing between nodes over TLS on loopback: a single registry download, failover, and authorization.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Origin } from "../../../../agent/image/content.ts";
import { abortable } from "../../../../proto/base/abort.ts";
import { type Clock, systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { BlobsService } from "../../../../proto/gen/blobs.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import { tlsChannel } from "../../../../proto/rpc/channel.ts";
import { type TlsIdentity, peerCredentials } from "../../../../proto/rpc/tls.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { CountingRegistry, type ImageCluster, imageCluster, testImage } from "../../../support/agent/image-nodes.ts";

const IMAGE = testImage("app", [3_000_000, 700_000, 10]);
const bound = (): AbortSignal => AbortSignal.timeout(30_000);

async function withCluster(count: number, body: (cluster: ImageCluster) => Promise<void>): Promise<void> {
  const cluster = await imageCluster(count, IMAGE);
  try {
    await body(cluster);
  } finally {
    await cluster.close();
  }
}

test("ten nodes that start the same image at once download it from the registry once", () =>
  withCluster(10, async ({ nodes }) => {
    const registry = new CountingRegistry(IMAGE);
    await Promise.all(nodes.map((node) => node.pull(IMAGE, registry, bound())));
    for (const { shelf } of nodes) for (const { descriptor } of IMAGE.layers) assert.ok(shelf.holds(descriptor.digest));
    const times = registry.sentBytes / IMAGE.sizeBytes;
    assert.ok(times >= 1 && times <= 1.3, `${times} times its size left the registry`);
  }));

test("the only node that reaches the registry does not wait for earlier nodes, and they get the image from it", () =>
  withCluster(3, async ({ nodes }) => {
    const [connected, ...isolated] = nodes;
    assert.ok(connected !== undefined);
    const fast: Clock = {
      now: () => systemClock.now(),
      monotonicMs: () => systemClock.monotonicMs(),
      after: (ms, action) => systemClock.after(ms, action),
      sleep: (ms, signal) => systemClock.sleep(ms / 10, signal),
    };
    let waiting = 0;
    const silent: Origin = {
      name: "registry",
      repository: "registry/app",
      manifest: (_digest, signal) => {
        waiting += 1;
        return abortable(new Promise<never>(() => undefined), signal);
      },
      blob: () => assert.fail("the registry has sent no manifest"),
    };
    // The leader directs the last node to those that asked before it.
    const earlier = Promise.all(isolated.map((node) => node.pull(IMAGE, silent, bound(), fast)));
    await spinUntil(() => waiting > 0);
    const registry = new CountingRegistry(IMAGE);
    await Promise.all([earlier, connected.pull(IMAGE, registry, bound(), fast)]);
    for (const { shelf } of nodes) for (const { descriptor } of IMAGE.layers) assert.ok(shelf.holds(descriptor.digest));
    assert.equal(registry.sentBytes, IMAGE.sizeBytes);
  }));

test("an image that is in no registry comes from the node that has it", () =>
  withCluster(6, async ({ nodes, untilKnown }) => {
    const registry = new CountingRegistry();
    nodes[0]?.load(IMAGE);
    await untilKnown("n1");
    await Promise.all(nodes.slice(1).map((node) => node.pull(IMAGE, registry, bound())));
    for (const { shelf } of nodes) assert.ok(shelf.holds(IMAGE.digest));
    assert.equal(registry.asked, 0);
  }));

test("when the node that pulls from the registry fails, another takes over, and each keeps its partial data", () =>
  withCluster(4, async ({ nodes }) => {
    const [first, ...others] = nodes;
    assert.ok(first !== undefined);
    const broken = new CountingRegistry(IMAGE);
    const registry = new CountingRegistry(IMAGE);
    const failing = assert.rejects(first.pull(IMAGE, broken, bound()), { message: "unexpected end of the registry" });
    await spinUntil(() => broken.sentBytes > 300_000);
    const rest = Promise.all(others.map((node) => node.pull(IMAGE, registry, bound())));
    await spinUntil(() => broken.sentBytes > 1_500_000);
    broken.down = new SwarmError("Unavailable", "unexpected end of the registry");
    await failing;
    await rest;
    for (const { shelf } of others)
      for (const { descriptor } of IMAGE.layers) assert.ok(shelf.holds(descriptor.digest));
    assert.ok(registry.sentBytes < IMAGE.sizeBytes, `${registry.sentBytes} bytes came from the registry`);
  }));

test("a node that stops while serving an image is replaced by another at the same offset", () =>
  withCluster(3, async ({ nodes, untilKnown }) => {
    const [first, second, third] = nodes;
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    first.load(IMAGE);
    second.load(IMAGE);
    await untilKnown("n1", "n2");
    let sent = 0;
    const stopped = { done: undefined as Promise<void> | undefined };
    const take = third.shelf.take.bind(third.shelf);
    third.shelf.take = (digest, bytes) =>
      take(
        digest,
        (async function* () {
          for await (const piece of bytes) {
            sent += piece.length;
            yield piece;
            if (sent > 100_000) stopped.done ??= first.close();
          }
        })(),
      );
    await third.pull(IMAGE, new CountingRegistry(), bound());
    await stopped.done;
    assert.equal(sent, IMAGE.sizeBytes);
  }));

/** Returns a node's response to a request made with this identity. */
async function ask(
  node: { readonly port: number; readonly id: string },
  as: TlsIdentity,
  request: { readonly image: string; readonly digest: string },
): Promise<number> {
  const channel = tlsChannel(`127.0.0.1:${node.port}`, peerCredentials(as, node.id));
  try {
    let length = 0;
    for await (const { data } of createClient(BlobsService, channel).read(
      { ...request, offset: 0 },
      { signal: bound() },
    ))
      length += data.length;
    return length;
  } finally {
    channel.close();
  }
}

test("nodes serve an image only to nodes whose tasks use it, and serve them nothing else", () =>
  withCluster(2, async ({ ca, nodes, store }) => {
    const [giver, taker] = nodes;
    assert.ok(giver !== undefined && taker !== undefined);
    const other = testImage("other", [5]);
    giver.load(IMAGE);
    giver.load(other);
    const [layer] = IMAGE.layers;
    const image = IMAGE.digest;
    assert.ok(layer !== undefined);
    assert.equal(await ask(giver, taker.identity, { image, digest: layer.descriptor.digest }), 3_000_000);
    await assert.rejects(ask(giver, taker.identity, { image, digest: other.digest }), { code: "NotFound" });
    const foreign = { image: other.digest, digest: other.digest };
    await assert.rejects(ask(giver, taker.identity, foreign), { code: "PermissionDenied" });
    const stranger = await ca.certify({ role: "worker", nodeId: "gone" });
    await assert.rejects(ask(giver, stranger, { image, digest: image }), { code: "PermissionDenied" });
    await store.update((tx) => tx.nodes.remove("n2"));
    await assert.rejects(taker.pull(other, new CountingRegistry(), bound()), { code: "NotFound" });
  }));

test("rejects a peer that is not the expected node", () =>
  withCluster(2, async ({ nodes }) => {
    const [giver, taker] = nodes;
    assert.ok(giver !== undefined && taker !== undefined);
    giver.load(IMAGE);
    const asked = { image: IMAGE.digest, digest: IMAGE.digest };
    await assert.rejects(ask({ port: giver.port, id: "n9" }, taker.identity, asked), /does not belong to node n9/);
  }));
