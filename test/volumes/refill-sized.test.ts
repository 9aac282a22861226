// A kept anonymous volume with a size follows its image, also through a crash and on a replica.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runImage } from "./support/image-volume.ts";
import { SizedNode, signal } from "./support/sized.ts";

const filesOf = (node: SizedNode): string =>
  [...readdirSync(node.data), ...readdirSync(join(node.data, "lib"))].sort().join();

test("an update and a rollback replace the image's files and keep the task's, also after a failover", async (t) => {
  const [home, standby] = [await SizedNode.home(t), await SizedNode.start(t)];
  const confirm = (node: SizedNode): unknown => t.mock.method(node.volumes.gate, "pass", () => Promise.resolve());
  [home, standby].forEach(confirm);
  await runImage(t, home, { version: "v1" });
  home.write("upload", "mine");
  await standby.pull(home);
  for (const version of ["v2", "v1", "v2"]) {
    assert.equal(await runImage(t, home, { version }), version);
    assert.equal(filesOf(home), `lib,page,upload,${version}`);
    await standby.pull(home);
  }
  await standby.activate(2);
  assert.equal(standby.read("page"), "v2");
  assert.equal(await runImage(t, standby, { version: "v3" }), "v3");
  assert.deepEqual([filesOf(standby), standby.read("upload")], ["lib,page,upload,v3", "mine"]);
  standby.write("page", "edited");
  await assert.rejects(runImage(t, standby, { version: "v4" }), /both a task and the image have changed \/site\/page/);
});

test("a failure before the record is saved leaves the old files, and a crash after it the new ones", async (t) => {
  const node = await SizedNode.home(t);
  await runImage(t, node, { version: "v1" });
  const sized = await node.volumes.sized();
  const pool = await sized.pool(node.volumes.copies.find("data"), signal);
  t.mock.method(pool, "sync").mock.mockImplementationOnce(() => Promise.reject(new Error("no sync")));
  await assert.rejects(runImage(t, node, { version: "v2" }), /no sync/);
  assert.deepEqual([filesOf(node), readdirSync(join(pool.root, "next"))], ["lib,page,v1", []]);
  t.mock.method(pool, "unmountData", () => Promise.reject(new Error("killed")));
  await assert.rejects(runImage(t, node, { version: "v2" }), /killed/);
  await node.crash();
  assert.equal(filesOf(node), "lib,page,v2");
  assert.equal(await runImage(t, node, { version: "v1" }), "v1");
});
