// What `up --replace` and `up --renew-anon-volumes` displace from a volume goes to the trash.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { cp, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { type Origin, Refills } from "../../../../../agent/volume/refill.ts";
import { followRenewal } from "../../../../../agent/volume/renew.ts";
import { listOfSeed } from "../../../../../agent/volume/sent/lists.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { FilesChange, MountedImage } from "../../../../../proto/gen/specs.ts";
import { FILE_LABEL } from "../../../../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL } from "../../../../../proto/model/volume/directory.ts";
import { LIST_ENTRY, packJson } from "../../../../../proto/rpc/sent-files.ts";
import { TrashNode, signal } from "./support/node.ts";

/** `files` maps paths in the layer to their text. */
function seedOf(node: TrashNode, files: Record<string, string>, replacedAtMs = 0) {
  const content = `${Object.values(files).join("")}${replacedAtMs}`;
  const layer = join(node.home, content);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(layer, name)), { recursive: true });
    writeFileSync(join(layer, name), text);
  }
  return { ...MountedImage.create({ subpath: "files", files: { content, replacedAtMs } }), layers: [layer] };
}

const settle = (node: TrashNode, atMs: number, undo: boolean): Promise<void> =>
  node.job({ volume: "site", work: { $case: "settle", value: { change: { atMs }, undo } } });

const renew = (node: TrashNode, id: string, isDue = true): Promise<unknown> =>
  node.volumes.withDirectory(
    "site",
    ({ catalog }) => {
      const request = { isShared: false, isTrial: false, blocker: undefined, volume: catalog.find("site") };
      const renewal = { id, serviceId: "s", isDue };
      return followRenewal({ catalog, staging: node.volumes.staging }, { ...request, renewal });
    },
    signal,
  );

test("a bound file goes to the trash if a task had changed it, and it is not put back", async (t) => {
  const node = await TrashNode.start(t);
  const file = join(node.dir, "site/_data/files");
  const deploy = async (text: string, atMs: number): Promise<void> => {
    await node.hold("task", {
      name: "site",
      labels: { [FILE_LABEL]: "./db" },
      seed: seedOf(node, { files: text }, atMs),
    });
    await node.volumes.forget("task", signal);
  };
  await deploy("v1", 0);
  await deploy("v2", 10);
  await settle(node, 10, false);
  writeFileSync(file, "written");
  await deploy("v3", 20);
  await settle(node, 20, true);
  assert.deepEqual([readFileSync(file, "utf8"), node.trash()], ["written", []]);
  await deploy("v4", 30);
  writeFileSync(file, "again");
  await deploy("v5", 40);
  await settle(node, 40, false);
  assert.deepEqual(node.trash(), ["site replaced written", "site replaced again"]);
});

test("so do the replaced files of a directory, under another name unless they are all of it", async (t) => {
  const node = await TrashNode.start(t);
  const use = { name: "site", labels: { [DIRECTORY_LABEL]: "." } };
  const files = { "files/code": "code", "files/db/file": "seed" };
  await node.volumes.create({ ...use, driver: "", options: {}, seed: seedOf(node, files) }, signal);
  const file = join(node.dir, "site/_data/db/file");
  const replace = async (zone: string, atMs: number, undo = false): Promise<void> => {
    const seed = seedOf(node, files, atMs);
    const [layer = ""] = seed.layers;
    writeFileSync(
      join(layer, LIST_ENTRY),
      await packJson({ ...(await listOfSeed(layer, signal)), replaced: [[zone, true]] }),
    );
    await node.hold("task", { ...use, seed, change: FilesChange.create({ atMs }) });
    await node.volumes.forget("task", signal);
    await settle(node, atMs, undo);
  };
  await replace("/db", 10);
  writeFileSync(file, "written");
  await replace("/db", 20, true);
  assert.deepEqual([readFileSync(file, "utf8"), node.trash()], ["written", []]);
  await replace("/db", 30);
  writeFileSync(file, "again");
  await replace("/", 40);
  assert.deepEqual(node.trash(), ["site-replaced replaced written", "site replaced code again"]);
  assert.equal(readFileSync(file, "utf8"), "seed");
});

test("a renewal keeps the data for a rollback, until the next one or the end of its deploy moves it to the trash", async (t) => {
  const node = await TrashNode.start(t);
  await node.fill("site", "first");
  await renew(node, "1");
  node.write("site", "second");
  await renew(node, "2");
  const end = (renewalId: string) => node.job({ volume: "site", work: { $case: "settle", value: { renewalId } } });
  await end("1");
  assert.deepEqual(node.trash(), ["site replaced first"]);
  for (const _ of [1, 2]) await end("2");
  assert.deepEqual(node.trash(), ["site replaced first", "site replaced second"]);
  node.write("site", "third");
  await renew(node, "3");
  await node.volumes.remove("site", signal);
  assert.deepEqual(node.trash().slice(2), ["site replaced third"]);
});

test("the data from before a renewal gets its own entry when the volume is removed or replaced", async (t) => {
  const node = await TrashNode.start(t);
  const renewed = async (before: string, after: string): Promise<void> => {
    await node.fill("site", before);
    await renew(node, "1");
    node.write("site", after);
  };
  await renewed("a", "b");
  await node.volumes.remove("site", signal);
  await renewed("c", "d");
  await (
    await node.stage(node.newest(), "site", { overwrite: true })
  )();
  const expected = ["site replaced a", "site replaced c", "site replaced d"];
  assert.deepEqual([node.read("site"), node.trash()], ["b", expected]);
  await renew(node, "2");
  await node.volumes.remove("site", signal, { skipsTrash: true });
  assert.deepEqual(node.trash(), expected);
});

test("an exchange that comes after the end of its deploy moves the other data to the trash at once", async (t) => {
  const node = await TrashNode.start(t);
  const end = (renewalId: string, undo: boolean) =>
    node.job({ volume: "site", work: { $case: "settle", value: { renewalId, undo } } });
  await node.fill("site", "old");
  await end("1", false);
  await node.restart();
  await renew(node, "1");
  assert.deepEqual(node.trash(), ["site replaced old"]);
  node.write("site", "kept");
  await renew(node, "2");
  node.write("site", "failed");
  await end("2", true);
  await renew(node, "1", false);
  assert.deepEqual([node.read("site"), node.trash()], ["kept", ["site replaced old", "site replaced failed"]]);
});

test("what a failed deploy wrote goes to the trash, but only once its rollback has the old data back", async (t) => {
  const node = await TrashNode.start(t);
  await node.fill("site", "old");
  await renew(node, "1");
  node.write("site", "new");
  const end = () => node.job({ volume: "site", work: { $case: "settle", value: { renewalId: "1", undo: true } } });
  await end();
  assert.deepEqual(node.trash(), []);
  await renew(node, "", false);
  await end();
  assert.deepEqual([node.read("site"), node.trash()], ["old", ["site replaced new"]]);
});

test("a new image moves the data that a renewal has left in the volume to the trash", async (t) => {
  const node = await TrashNode.start(t);
  await node.fill("site", "old");
  await renew(node, "1");
  // Each image has one empty file, which is named after it.
  const tool = {
    fill: ({ data }: { data: string }, { imageId }: Origin) => writeFile(join(data, imageId), ""),
    run: ([, to = "", from = ""]: readonly string[]) => cp(from, to, { recursive: true }),
  } as never;
  const follow = (imageId: string): Promise<void> =>
    node.volumes.withDirectory(
      "site",
      ({ catalog }) => {
        const refills = new Refills({ catalog, tool, staging: node.volumes.staging, logger: silentLogger });
        const origin = { imageId, layers: [], path: "/site", targets: [] };
        return refills.follow({ name: "site", origin, isShared: false, blocker: undefined }, signal);
      },
      signal,
    );
  await follow("v1");
  node.write("site", "new");
  await follow("v2");
  assert.deepEqual(
    [node.read("site"), readFileSync(join(node.dir, "site/_data/v2"), "utf8"), node.trash()],
    ["new", "", ["site replaced old"]],
  );
});
