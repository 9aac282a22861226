// Tests the choice of image sources. The first node pulls from the registry, the others pull from each other in a tree,
// and no node is directed to an image that it may not have.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import {
  CHILDREN_MAX,
  IMAGES_PER_NODE_MAX,
  ImageDirectory,
} from "../../../../../manager/mechanisms/dispatcher/images/directory.ts";
import { ImageSources } from "../../../../../manager/mechanisms/dispatcher/images/sources.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { ImageInventory, TellImagesRequest } from "../../../../../proto/gen/blobs.ts";
import { HostOrder, HostOrder_Action } from "../../../../../proto/gen/maintenance.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { NodeDescription, NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { addNode, addTask, memoryStore, webSpec } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const IMAGE = `sha256:${"a".repeat(64)}`;
const OTHER = `sha256:${"b".repeat(64)}`;

function as(nodeId: string): CallContext {
  const caller = { kind: "node", role: "worker", clusterId: "c1", addr: "10.0.0.9:5000", nodeId } as const;
  return { caller, signal: new AbortController().signal };
}

async function nodeAt(store: Store, id: string, architecture = "x86_64"): Promise<void> {
  const description = { ...NodeDescription.create(), hostname: `host-${id}`, platform: { architecture, os: "linux" } };
  const status = { ...NodeStatus.create(), state: NodeStatus_State.READY, addr: `10.0.0.${id.slice(1)}` };
  await addNode(store, id, { description, status });
}

/** Nodes n1 to nN, each with a task that uses the image and an address at which it serves images. */
async function cluster(count: number): Promise<{ readonly store: Store; readonly sources: ImageSources }> {
  const store = memoryStore(new ManualClock());
  const sources = new ImageSources({ store });
  for (let at = 1; at <= count; at += 1) {
    await nodeAt(store, `n${at}`);
    await wants(store, `n${at}`);
    await tell(sources, `n${at}`, { complete: true });
  }
  return { store, sources };
}

async function wants(store: Store, nodeId: string): Promise<void> {
  const { task } = webSpec({ imageDigest: IMAGE });
  await addTask(store, `t-${nodeId}`, { nodeId, spec: task, state: TaskState.PREPARING });
}

async function tell(sources: ImageSources, nodeId: string, told: Partial<TellImagesRequest>): Promise<void> {
  await sources.handlers.tell({ ...TellImagesRequest.create({ port: 7_946 }), ...told }, as(nodeId));
}

async function find(sources: ImageSources, nodeId: string, failed: readonly string[] = []): Promise<readonly string[]> {
  const found = await sources.handlers.find({ digest: IMAGE, failed: [...failed] }, as(nodeId));
  return found.sources.map((source) => source.nodeId);
}

test("the first node pulls from the registry, and later ones from earlier nodes with a limited fan-out", async () => {
  const { sources } = await cluster(10);
  const first = new Map<string, string | undefined>();
  for (let at = 1; at <= 10; at += 1) first.set(`n${at}`, (await find(sources, `n${at}`))[0]);
  assert.deepEqual(
    [...first.values()],
    [undefined, "n1", "n1", "n1", "n2", "n2", "n2", "n3", "n3", "n3"],
    `${CHILDREN_MAX} to each`,
  );
});

test("a worker finds and reads only the packages that it is ordered to prepare", async () => {
  const { sources, store } = await cluster(1);
  const hostOrder = HostOrder.create({ next: { imageId: "package" } });
  await addNode(store, "m", { role: NodeRole.MANAGER });
  await addNode(store, "preparing", { hostOrder });
  await addNode(store, "installing", { hostOrder: { ...hostOrder, action: HostOrder_Action.INSTALL } });
  const tags = [
    { tag: "tsswarm-package:2", imageId: "package", digest: OTHER },
    { tag: "private:1", imageId: "private", digest: IMAGE },
  ];
  await tell(sources, "m", { inventory: ImageInventory.create({ tags }) });
  const access = async (nodeId: string, tag: string, digest: string): Promise<unknown> => [
    (await sources.handlers.findTag({ tag }, as(nodeId))).found.length,
    (await sources.handlers.mayRead({ digest, nodeId }, as("m"))).allowed,
  ];
  assert.deepEqual(await access("preparing", "package", OTHER), [1, true]);
  assert.deepEqual(await access("preparing", "private", IMAGE), [0, false]);
  for (const nodeId of ["installing", "n1"]) assert.deepEqual(await access(nodeId, "package", OTHER), [0, false]);
});

test("only a manager that asks for them gets the tags of workers", async () => {
  const { sources, store } = await cluster(2);
  await addNode(store, "m", { role: NodeRole.MANAGER });
  await tell(sources, "n1", { inventory: ImageInventory.create({ tags: [{ tag: "web:1", digest: IMAGE }] }) });
  const count = async (nodeId: string, withWorkers: boolean): Promise<number> =>
    (await sources.handlers.findTag({ tag: "web:1", withWorkers }, as(nodeId))).found.length;
  assert.deepEqual([await count("m", true), await count("m", false), await count("n2", true)], [1, 0, 0]);
});

test("prefers nodes with the complete image to nodes that are still fetching it", async () => {
  const { sources } = await cluster(4);
  await find(sources, "n1");
  await tell(sources, "n2", { has: [IMAGE] });
  assert.deepEqual(await find(sources, "n3"), ["n2", "n1"]);
  const { sources: found } = await sources.handlers.find({ digest: IMAGE, failed: [] }, as("n4"));
  assert.deepEqual(found[0], { nodeId: "n2", nodeName: "host-n2", addr: "10.0.0.2:7946" });
});

test("when the registry pull fails, the next requester goes to the registry and the others to that node", async () => {
  const { sources } = await cluster(4);
  await find(sources, "n1");
  await find(sources, "n2");
  await find(sources, "n3");
  await tell(sources, "n1", { gone: [IMAGE] });
  assert.deepEqual(await find(sources, "n3", ["n1"]), ["n2"]);
  assert.deepEqual(await find(sources, "n2", ["n1"]), []);
  // The node may not even have reported its failure.
  await find(sources, "n1");
  assert.deepEqual(await find(sources, "n4", ["n1", "n2"]), ["n3"]);
});

test("requesters of an unavailable image wait for only a few other nodes", async () => {
  const { sources } = await cluster(8);
  for (let at = 1; at <= 8; at += 1) await find(sources, `n${at}`);
  for (const id of ["n1", "n2"]) await tell(sources, id, { gone: [IMAGE] });
  assert.deepEqual(await find(sources, "n8", ["n1", "n2"]), ["n3", "n4", "n5", "n6", "n7"]);
  await tell(sources, "n3", { gone: [IMAGE] });
  assert.deepEqual(await find(sources, "n8"), []);
  await tell(sources, "n4", { has: [IMAGE] });
  assert.deepEqual((await find(sources, "n8"))[0], "n4");
});

test("a node may fetch or read only the images of its tasks, and a removed node none", async () => {
  const { sources, store } = await cluster(2);
  await nodeAt(store, "n3");
  await tell(sources, "n1", { has: [IMAGE] });
  await assert.rejects(find(sources, "n3"), { code: "PermissionDenied" });
  const mayRead = async (nodeId: string): Promise<boolean> =>
    (await sources.handlers.mayRead({ nodeId, digest: IMAGE }, as("n1"))).allowed;
  assert.equal(await mayRead("n3"), false);
  assert.equal(await mayRead("n2"), true);
  const end = sources.send("n3", IMAGE);
  assert.deepEqual(await find(sources, "n3"), ["n1"]);
  assert.equal(await mayRead("n3"), true);
  end();
  end();
  assert.equal(await mayRead("n3"), false);
  await store.update((tx) => {
    const task = tx.tasks.get("t-n2");
    if (task !== undefined) tx.tasks.update({ ...task, status: { ...task.status, state: TaskState.FAILED } });
  });
  assert.equal(await mayRead("n2"), false, "its task has ended");
  await store.update((tx) => tx.nodes.remove("n1"));
  await assert.rejects(find(sources, "n1"), { code: "PermissionDenied", message: /was removed from the cluster/ });
});

test("a task with the digest in its image name also gets access", async () => {
  const { sources, store } = await cluster(1);
  await tell(sources, "n1", { has: [IMAGE] });
  await nodeAt(store, "n2");
  const { task } = webSpec({ image: `web:1@${IMAGE}` });
  await addTask(store, "t-n2", { nodeId: "n2", spec: task, state: TaskState.PREPARING });
  assert.deepEqual(await find(sources, "n2"), ["n1"]);
});

test("nodes that are down, do not share images or have another architecture are not tried first", async () => {
  const { sources, store } = await cluster(5);
  for (const id of ["n1", "n2", "n3", "n4"]) await tell(sources, id, { has: [IMAGE] });
  await store.update((tx) => {
    const down = tx.nodes.get("n1");
    if (down !== undefined) tx.nodes.update({ ...down, status: { ...down.status, state: NodeStatus_State.DOWN } });
    const other = tx.nodes.get("n3");
    const platform = { architecture: "aarch64", os: "linux" };
    if (other !== undefined) tx.nodes.update({ ...other, description: { ...other.description, platform } });
  });
  await tell(sources, "n2", { port: 0, problem: "port 7946 is in use" });
  assert.deepEqual(await find(sources, "n5"), ["n4", "n3"]);
  assert.deepEqual([...sources.problems()], [["n2", "port 7946 is in use"]]);
});

test("node reports are limited and validated, and a complete report replaces earlier ones", async () => {
  const { sources } = await cluster(2);
  await tell(sources, "n1", { has: [IMAGE] });
  await tell(sources, "n1", { complete: true, has: [OTHER] });
  assert.deepEqual(await find(sources, "n2"), []);
  const many = Array.from({ length: IMAGES_PER_NODE_MAX + 1 }, () => IMAGE);
  await assert.rejects(tell(sources, "n1", { has: many }), { code: "InvalidArgument" });
  await assert.rejects(tell(sources, "n1", { has: ["latest"] }), { code: "InvalidArgument" });
  await assert.rejects(tell(sources, "n1", { port: 70_000 }), { code: "InvalidArgument" });
});

test("no two nodes ever wait for each other, whatever they report and request", async () => {
  const node: fc.Arbitrary<string> = fc.constantFrom("n1", "n2", "n3", "n4", "n5", "n6");
  const step = fc.record({
    node,
    act: fc.constantFrom("find", "find", "find", "fail", "has", "reset", "begin"),
    failed: fc.array(node),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const directory = new ImageDirectory();
      /**
       * The nodes that each fetching node may be waiting for: those that were still fetching when it was directed to
       * them.
       */
      const waitsFor = new Map<string, readonly string[]>();
      for (const { act, failed, node: id } of steps) {
        const none = { complete: false, has: [], fetching: [], gone: [] };
        if (act === "find") {
          const found = directory.find(id, { digest: IMAGE, failed, reach: () => "near" });
          assert.ok(!found.includes(id) && !found.some((each) => failed.includes(each)));
          waitsFor.set(id, found);
        } else {
          if (act !== "begin") waitsFor.delete(id);
          // A node that waits for a fetch is notified when it ends, even if it restarts (BlobServer).
          for (const [each, found] of act === "begin" ? [] : waitsFor) {
            waitsFor.set(
              each,
              found.filter((other) => other !== id),
            );
          }
          if (act === "fail") directory.report(id, { ...none, gone: [IMAGE] });
          if (act === "has") directory.report(id, { ...none, has: [IMAGE] });
          if (act === "begin") directory.report(id, { ...none, fetching: [IMAGE] });
          if (act === "reset") directory.report(id, { ...none, complete: true });
        }
        for (const start of waitsFor.keys()) {
          const seen = new Set<string>();
          const todo = [...(waitsFor.get(start) ?? [])];
          for (let next = todo.pop(); next !== undefined; next = todo.pop()) {
            assert.notEqual(next, start, `${start} waits for itself`);
            if (seen.has(next)) continue;
            seen.add(next);
            todo.push(...(waitsFor.get(next) ?? []));
          }
        }
      }
    }),
  );
});
