// A kept anonymous volume with a size follows its image and is renewed, also through a crash and on a replica.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { settleRenewal } from "../../agent/volume/renew.ts";
import type { Directory } from "../../agent/volume/sent/journal.ts";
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

test("a renewal starts from the image, a rollback undoes it, and the other data goes to the trash", async (t) => {
  const [home, standby] = [await SizedNode.home(t), await SizedNode.start(t)];
  home.isMember = true;
  t.mock.method(home.volumes.gate, "pass", () => Promise.resolve());
  const run = async (version: string, id: string, isDue: boolean): Promise<string> => {
    await runImage(t, home, { version, renewal: { id, isDue, serviceId: "web" } });
    await standby.pull(home);
    return filesOf(home);
  };
  const trashed = (): readonly string[] =>
    home.volumes.trash
      .list()
      .map(({ path }) => readdirSync(join(path, "_data")).sort().join())
      .sort();
  await run("v1", "", false);
  home.write("old", "");
  assert.equal(await run("v2", "1", true), "lib,page,v2");
  home.write("failed", "");
  assert.equal(await run("v1", "", false), "lib,old,page,v1");
  assert.deepEqual(trashed(), ["failed,lib,page"]);
  assert.equal(await run("v2", "", false), "lib,old,page,v2");
  assert.equal(await run("v2", "2", true), "lib,page,v2");
  const settle = ({ catalog }: Directory): Promise<void> =>
    settleRenewal(catalog, catalog.find("data"), { id: "2", undo: false });
  await home.volumes.withDirectory("data", settle, signal);
  assert.deepEqual(trashed(), ["failed,lib,page", "lib,old,page"]);
  await standby.activate(2);
  assert.equal(filesOf(standby), "lib,page,v2");
});
