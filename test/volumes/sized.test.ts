// Volumes with a size on one node: their file, mounts, growth and snapshots for backups.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, statSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { MIB, NAME, SizedNode, sh, signal } from "./support/sized.ts";

const allocatedBytes = (file: string): number => statSync(file).blocks * 512;

test("the file stays preallocated after mkfs, deletions and fstrim", async (t) => {
  const node = await SizedNode.home(t);
  assert.ok(allocatedBytes(node.image) >= 128 * MIB);
  node.write("big", randomBytes(20 * MIB));
  sh(`sync -f ${node.data}; rm ${node.data}/big; sync -f ${node.data}`);
  assert.throws(() => sh(`fstrim ${node.data}`), /not supported/);
  assert.ok(allocatedBytes(node.image) >= 128 * MIB);
  assert.doesNotMatch(sh(`findmnt -no OPTIONS ${node.data}`), /(^|,)discard|nodatacow|nodev|noexec/);
  assert.doesNotMatch(sh(`lsattr -d ${node.data}`).split(" ")[0] ?? "", /C/);
});

test("the size is a limit, and the used space is reported", async (t) => {
  const node = await SizedNode.home(t);
  const record = node.volumes.get(NAME);
  assert.equal(await node.volumes.hasData(record), false);
  assert.throws(() => node.write("big", Buffer.alloc(130 * MIB)), { code: "ENOSPC" });
  sh(`sync -f ${node.data}`);
  assert.equal(await node.volumes.hasData(record), true);
  assert.ok((await node.volumes.sizeBytes(record, signal)) > 90 * MIB);
  assert.equal((await node.disk())?.capacityBytes, 128 * MIB);
});

test("a volume that does not fit on the disk, or has invalid options, leaves nothing behind", async (t) => {
  const node = await SizedNode.start(t);
  const create = (options: Record<string, string>): Promise<unknown> =>
    node.volumes.create({ name: NAME, driver: "", labels: {}, options }, signal);
  await assert.rejects(create({ size: "15T" }), /not enough disk space for volume data/);
  await assert.rejects(create({ size: "1M" }), /option size/);
  await assert.rejects(create({ size: "1G", device: "/etc" }), /cannot be combined/);
  assert.deepEqual([existsSync(node.path), readdirSync(join(node.dir, ".tmp"))], [false, []]);
});

test("mounts survive a restart, return after a reboot, and go with the volume", async (t) => {
  const node = await SizedNode.home(t);
  node.write("file", "kept");
  await node.restart();
  assert.deepEqual([node.mounts().length, node.loopDevices().length], [2, 1]);
  node.powerOff();
  assert.deepEqual(node.loopDevices(), []);
  await node.restart();
  assert.deepEqual([node.read("file"), readdirSync(node.data)], ["kept", ["file"]]);
  await node.volumes.remove(NAME, signal);
  assert.deepEqual([node.mounts(), node.loopDevices(), existsSync(node.path)], [[], [], false]);
});

test("a file system that is still in use elsewhere is never attached twice", async (t) => {
  const node = await SizedNode.home(t);
  const other = join(node.dir, ".container");
  mkdirSync(other);
  sh(`mount --bind ${node.data} ${other}; umount ${node.data} ${node.path}/pool`);
  await node.hold();
  writeFileSync(join(other, "file"), "shared");
  assert.deepEqual([node.read("file"), node.loopDevices().length], ["shared", 1]);
});

test("a container gets an error, not an empty directory, if the data cannot be mounted", async (t) => {
  const node = await SizedNode.home(t);
  sh(`umount ${node.data}; btrfs subvolume delete ${node.path}/pool/live/data`);
  await assert.rejects(node.hold(), /mounting/);
  node.powerOff();
  sh(`rm ${node.image}`);
  await assert.rejects(node.hold(), /mount failed/);
  assert.equal(await node.volumes.hasData(node.volumes.get(NAME)), true);
});

test("an empty volume is populated from the image", async (t) => {
  const node = await SizedNode.start(t);
  const layer = join(node.dir, ".layer");
  sh(`mkdir -p ${layer}/data; echo seed > ${layer}/data/file; chown 70:70 ${layer}/data`);
  const image = { layers: [layer], path: "/data" };
  const use = { name: NAME, driver: "", labels: {}, options: { size: "128M" }, target: "/data", image };
  await node.volumes.hold({ containerId: "c1", task: "c1", uses: [use] }, signal);
  assert.deepEqual([readdirSync(node.data), statSync(node.data).uid], [["file"], 70]);
});

test("a volume grows while it is in use, also after a crash in the middle, and never shrinks", async (t) => {
  const node = await SizedNode.home(t);
  await node.hold();
  sh(`fallocate --length 256M ${node.image}`);
  await node.resize(256 * MIB);
  await node.resize(200 * MIB);
  await assert.rejects(node.resize(15 * 2 ** 40), /not enough disk space/);
  const { blocks, bsize } = statfsSync(node.data);
  assert.deepEqual([blocks * bsize, statSync(node.image).size], [256 * MIB, 256 * MIB]);
  assert.deepEqual(node.volumes.get(NAME).options, { size: "256M" });
  assert.ok(allocatedBytes(node.image) >= 256 * MIB);
});

test("a growth that is aborted after the file system has grown is recorded, and the next job returns the size", async (t) => {
  const node = await SizedNode.home(t);
  await node.hold();
  const abort = new AbortController();
  const { blocks } = statfsSync(node.data);
  const growing = node.resize(256 * MIB, abort.signal).finally(() => abort.abort());
  while (!abort.signal.aborted && statfsSync(node.data).blocks === blocks) await setImmediate();
  abort.abort();
  await assert.rejects(growing, { name: "AbortError" });
  assert.equal(await node.resize(128 * MIB), 256 * MIB);
});

for (const ending of ["a crash", "an error"])
  for (const [step, sizeBytes] of [
    ["file", 128 * MIB],
    ["file system", 256 * MIB],
  ] as const)
    test(`after ${ending} in a growth whose ${step} has grown, the volume has its recorded size`, async (t) => {
      const node = await SizedNode.home(t);
      const pool = await (await node.volumes.sized()).pool(node.volumes.copies.find(NAME), signal);
      const grow = pool.grow.bind(pool);
      const crashed = Promise.withResolvers<undefined>();
      node.write("file", "kept");
      t.mock.method(pool, "grow", async (bytes: number) => {
        if (step === "file") sh(`fallocate --length ${bytes} ${node.image}`);
        else await grow(bytes, signal);
        if (ending === "an error") throw new Error("I/O error");
        crashed.resolve(undefined);
        await Promise.withResolvers().promise;
      });
      const growing = node.resize(256 * MIB);
      if (ending === "a crash") await crashed.promise.then(() => node.restart());
      else await (step === "file" ? assert.rejects(growing, /I\/O error/) : growing);
      const { blocks, bsize } = statfsSync(node.data);
      const sizes = [blocks * bsize, statSync(node.image).size, (await node.disk())?.capacityBytes];
      assert.deepEqual(sizes, [sizeBytes, sizeBytes, sizeBytes]);
      node.powerOff();
      await node.restart();
      assert.equal(node.read("file"), "kept");
    });

test("a backup reads one instant, and its snapshot is deleted afterwards or after a crash", async (t) => {
  const node = await SizedNode.home(t);
  const { withSnapshot } = await node.volumes.sized();
  const temporary = join(node.path, "pool", "tmp");
  node.write("file", "before");
  const read = async (dir: string): Promise<string> => {
    node.write("file", "after");
    assert.throws(() => writeFileSync(join(dir, "file"), ""), { code: "EROFS" });
    await assert.rejects(node.volumes.remove(NAME, signal), /in use by a backup/);
    return readFileSync(join(dir, "file"), "utf8");
  };
  assert.equal(await withSnapshot(NAME, read, signal), "before");
  assert.deepEqual(readdirSync(temporary), []);
  await new Promise((reading) => void withSnapshot(NAME, (dir) => new Promise(() => reading(dir)), signal));
  assert.equal(readdirSync(temporary).length, 1);
  await node.restart();
  assert.deepEqual(readdirSync(temporary), []);
});

test("a nested subvolume fails a snapshot instead of being left out", async (t) => {
  const node = await SizedNode.home(t);
  sh(`btrfs subvolume create ${node.data}/inner`);
  const { withSnapshot } = await node.volumes.sized();
  await assert.rejects(
    withSnapshot(NAME, () => Promise.resolve(), signal),
    /contains btrfs subvolumes/,
  );
});

test("a restore fills an empty staged copy, which is installed or deleted with its mounts", async (t) => {
  const node = await SizedNode.start(t);
  const { staging } = node.volumes;
  const fill = async (id: string, file: string): Promise<void> => {
    const staged = await staging.staged(id, { name: NAME, labels: {}, options: { size: "128M" } });
    writeFileSync(join(await (await node.volumes.sized()).emptyStaged(staged, signal), file), id);
  };
  await fill("one", "first-attempt");
  await fill("one", "file");
  await fill("two", "file");
  await staging.complete("one");
  await node.activate(1, "one");
  await staging.keepOnly(new Set(), signal);
  assert.deepEqual([readdirSync(node.data), node.read("file")], [["file"], "one"]);
  assert.deepEqual([node.mounts().length, node.loopDevices().length], [2, 1]);
});
