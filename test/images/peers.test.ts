// Image transfer between nodes. A registry serves an image once however many nodes start it, and an image that exists
// on only one node runs everywhere.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { isInstalled } from "../../proto/base/installed.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { type SampleImage, referenceTo, sampleImage } from "../support/registry/sample-image.ts";
import { timesSent } from "../support/registry/times-sent.ts";
import { startLabRegistry } from "../cluster/support/lab-registry.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "peers", workers: 4 });
const NODES = lab.lab.nodes.length;
const EVERYWHERE = ["--mode", "global", "--stop-grace-period", "1s"];
const registry = await startLabRegistry(lab);
after(() => registry.close());

/** An image that sleeps and has incompressible layers. */
function sleeper(layerBytes: number): SampleImage {
  const folders = ["bin", "dev", "etc", "proc", "sys", "tmp"].map((path) => ({ path, type: "5" }));
  const program = { path: "bin/busybox", mode: 0o755, data: readFileSync("/bin/busybox") };
  const layers = [1, 2, 3].map((at) => writeTar([{ path: `data${at}`, data: randomBytes(layerBytes) }]));
  return sampleImage({
    layers: [writeTar([...folders, program]), ...layers],
    config: { Cmd: ["/bin/busybox", "sleep", "1000000"] },
  });
}

/** Packs one image as an OCI layout. */
function layoutOf({ blobs, manifests, root }: SampleImage, name: string): Buffer {
  const entry = { ...referenceTo(root), annotations: { "org.opencontainers.image.ref.name": name } };
  return writeTar([
    { path: "oci-layout", data: Buffer.from('{"imageLayoutVersion":"1.0.0"}') },
    { path: "index.json", data: Buffer.from(JSON.stringify({ schemaVersion: 2, manifests: [entry] })) },
    ...[...blobs, ...manifests].map(({ bytes, digest }) => ({
      path: `blobs/${digest.replace(":", "/")}`,
      data: bytes,
    })),
  ]);
}

async function load(image: SampleImage, name: string): Promise<void> {
  const file = `${lab.scratch}/${name}.tar`;
  await writeFile(file, layoutOf(image, name));
  await lab.run("image", "load", "-i", file);
}

test("five nodes that start a registry image download it about once", async () => {
  const image = sleeper(8_000_000);
  registry.mock.content.add("app", "1", image);
  await lab.create("shared", ...EVERYWHERE, `${registry.host}/app:1`);
  await lab.untilRunning("shared", NODES);
  const times = timesSent(registry.mock, image);
  assert.ok(times >= 1 && times <= 1.3, `${times.toFixed(2)} times its size left the registry`);
  await lab.remove("shared");
});

test("while the registry is down, a node gets the image of a service from another node", async () => {
  const image = sleeper(500_000);
  registry.mock.content.add("kept", "1", image);
  const byHand = ["--stop-grace-period", "1s", "--constraint", "node.hostname==w1"];
  await lab.create("kept", ...byHand, `${registry.host}/kept:1`);
  await lab.untilRunning("kept", 1);
  await registry.down();
  await lab.run("service", "update", "-d", "--constraint-rm", "node.hostname==w1", "--replicas", `${NODES}`, "kept");
  const tasks = await lab.untilRunning("kept", NODES);
  assert.equal(new Set(tasks.map(({ nodeId }) => nodeId)).size, NODES);
  await registry.up();
  await lab.remove("kept");
});

test("an image that exists only on the CLI's node runs on all nodes", async () => {
  await load(sleeper(2_000_000), "own:1");
  registry.mock.requests.length = 0;
  await lab.create("own", ...EVERYWHERE, "own:1");
  await lab.untilRunning("own", NODES);
  assert.deepEqual(registry.mock.calls(), []);
  await lab.remove("own");
});

test("an image pushed to nodes arrives before the first task", async () => {
  await load(sleeper(1_000_000), "ahead:1");
  const ran = await lab.tsswarm("m1", ["image", "push", "--to-nodes", "--node", "w1", "--node", "w2", "ahead:1"]);
  assert.equal(ran.code, 0, ran.stderr);
  assert.match(ran.stdout, /^w1: Image is there$/m);
  assert.match(ran.stdout, /^ahead:1: on 2 of 2 nodes$/m);
  const has = async (node: string): Promise<boolean> =>
    (await lab.tsswarm(node, ["image", "inspect", "ahead:1"])).code === 0;
  assert.deepEqual([await has("w1"), await has("w2"), await has("w3")], [true, true, false]);
});

test("when firewalls block the port, each node uses the registry and the doctor reports it", async () => {
  const port = isInstalled("dockerd", process.env) ? 7947 : 7946;
  const drop = `table ip images { chain input { type filter hook input priority -200; tcp dport ${port} drop; }; }`;
  for (const { name } of lab.lab.nodes) assert.equal((await lab.on(name, ["nft", drop])).code, 0);
  const image = sleeper(100_000);
  registry.mock.content.add("closed", "1", image);
  await lab.create("closed", ...EVERYWHERE, `${registry.host}/closed:1`);
  await lab.untilRunning("closed", NODES);
  assert.ok(timesSent(registry.mock, image) > 1);
  assert.match(
    await lab.run("network", "doctor"),
    new RegExp(`cannot get images from node w1 at \\S+:${port} \\(TCP\\)`),
  );
});
