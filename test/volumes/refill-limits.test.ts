// A kept anonymous volume that cannot follow its image fails the new task, and keeps its files.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { runImage } from "./support/image-volume.ts";
import { SizedNode } from "./support/sized.ts";

test("a volume whose image could not be recorded follows no other until its own has run again", async (t) => {
  const node = await SizedNode.start(t);
  const run = (version: string): Promise<string> => runImage(t, node, { version, options: {} });
  t.mock.method(node.volumes.tool, "fill").mock.mockImplementationOnce(() => Promise.reject(new Error("disk is full")));
  assert.equal(await run("v1"), "v1");
  assert.deepEqual(readdirSync(node.path).sort(), ["_data", "volume.json"]);
  await assert.rejects(run("v2"), /an earlier image left another version of \/site\/page/);
  assert.equal(await run("v1"), "v1");
  assert.equal(await run("v2"), "v2");
});
