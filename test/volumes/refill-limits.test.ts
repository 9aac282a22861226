// A kept anonymous volume that cannot follow its image fails the new task, and keeps its files.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { temporaryDir } from "./support/plain-volumes.ts";
import { NAME, SizedNode, signal } from "./support/sized.ts";

/** `run` mounts the volume as a task of that image does, and returns the page that it finds. */
async function open(t: TestContext, options: Readonly<Record<string, string>>) {
  const node = await SizedNode.start(t);
  const images = temporaryDir(t);
  const run = async (version: string): Promise<string> => {
    const layer = join(images, version);
    mkdirSync(join(layer, "site"), { recursive: true });
    writeFileSync(join(layer, "site/page"), version);
    const image = { layers: [layer], path: "/site" };
    const origin = { ...image, imageId: `sha256:${version}`, targets: ["/site"] };
    const use = { name: NAME, driver: "", labels: {}, options, target: "/site", image, origin };
    try {
      await node.volumes.hold({ containerId: version, task: "web.1", uses: [use] }, signal);
      return readFileSync(join(node.data, "page"), "utf8");
    } finally {
      await node.volumes.release(version, signal);
    }
  };
  return { node, run };
}

test("a volume with a size rejects another image's files", async (t) => {
  const { run } = await open(t, { size: "128M" });
  assert.equal(await run("v1"), "v1");
  await assert.rejects(run("v2"), /is a mount point or a symlink.*volume-nocopy/);
  assert.equal(await run("v1"), "v1");
});

test("a volume whose image could not be recorded follows no other until its own has run again", async (t) => {
  const { node, run } = await open(t, {});
  t.mock.method(node.volumes.tool, "fill").mock.mockImplementationOnce(() => Promise.reject(new Error("disk is full")));
  assert.equal(await run("v1"), "v1");
  assert.deepEqual(readdirSync(node.path).sort(), ["_data", "volume.json"]);
  await assert.rejects(run("v2"), /an earlier image left another version of \/site\/page/);
  assert.equal(await run("v1"), "v1");
  assert.equal(await run("v2"), "v2");
});
