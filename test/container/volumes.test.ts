// Local volumes on a real disk: atomic creation, population from images, mounting, protection while in use, and
// recovery by the next daemon.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  statfsSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { VolumeInventory } from "../../agent/volume/inventory.ts";
import { LocalVolumes } from "../../agent/volume/local.ts";
import type { VolumeUse } from "../../agent/volume/request.ts";
import { VolumeTool } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { spinUntil } from "../support/time/spin-until.ts";
import { bound } from "./support/harness.ts";
import { makeTestBed } from "./support/tiny-root.ts";
import { setXattrOf, xattrsOf } from "./support/xattr.ts";

const bed = makeTestBed();
const opened: LocalVolumes[] = [];

after(async () => {
  for (const volumes of opened) await volumes.reconcile(new Set(), bound());
  bed.remove();
});

/** Opens the volumes in a directory as a starting daemon would. */
async function open(name: string): Promise<LocalVolumes> {
  const dir = join(bed.base, name);
  const volumes = new LocalVolumes({ dir, clock: systemClock, random: systemRandom, logger: silentLogger });
  await volumes.open();
  opened.push(volumes);
  return volumes;
}

function use(name: string, change: Partial<VolumeUse> = {}): VolumeUse {
  return { name, target: "/data", driver: "", labels: {}, options: {}, image: undefined, ...change };
}

async function hold(volumes: LocalVolumes, containerId: string, wanted: VolumeUse): Promise<string> {
  const [folder = ""] = await volumes.hold({ containerId, task: `${containerId}.1 (id)`, uses: [wanted] }, bound());
  return folder;
}

/** A two-layer image whose upper layer changes and hides files in the lower layer's /data. */
function makeImage(name: string): readonly string[] {
  const [upper, lower] = [join(bed.base, name, "upper"), join(bed.base, name, "lower")];
  const data = join(lower, "srv/data");
  mkdirSync(join(data, "deep/er"), { recursive: true });
  symlinkSync("/srv/data", join(lower, "data"));
  writeFileSync(join(data, "one"), "1");
  linkSync(join(data, "one"), join(data, "deep/er/same"));
  symlinkSync("/etc/passwd", join(data, "link"));
  setXattrOf(join(data, "one"), { name: "user.colour", value: Buffer.from("red") });
  chownSync(join(data, "one"), 999, 998);
  chmodSync(join(data, "one"), 0o4750);
  utimesSync(join(data, "one"), 1_000_000, 1_000_000);
  writeFileSync(join(data, "sparse"), "begin");
  truncateSync(join(data, "sparse"), 50_000_000);
  writeFileSync(join(data, "old"), "lower");
  chownSync(data, 70, 71);
  chmodSync(data, 0o700);
  mkdirSync(join(upper, "srv/data"), { recursive: true });
  chownSync(join(upper, "srv/data"), 70, 71);
  chmodSync(join(upper, "srv/data"), 0o700);
  writeFileSync(join(upper, "srv/data/old"), "upper");
  return [upper, lower];
}

test("an empty volume is populated from the image with all file metadata", async () => {
  const volumes = await open("fill");
  const image = { layers: makeImage("image"), path: "/data" };
  const folder = await hold(volumes, "a", use("db", { image }));
  const of = (name: string): string => join(folder, name);
  assert.deepEqual(readdirSync(folder).sort(), ["deep", "link", "old", "one", "sparse"]);
  const root = statSync(folder);
  assert.deepEqual([root.uid, root.gid, root.mode & 0o7777], [70, 71, 0o700]);
  const one = statSync(of("one"));
  assert.deepEqual([one.uid, one.gid, one.mode & 0o7777, one.mtimeMs], [999, 998, 0o4750, 1_000_000_000]);
  assert.deepEqual(xattrsOf(of("one")), [`user.colour=${Buffer.from("red").toString("hex")}`]);
  assert.equal(statSync(of("deep/er/same")).ino, one.ino);
  assert.equal(readlinkSync(of("link")), "/etc/passwd");
  assert.equal(readFileSync(of("old"), "utf8"), "upper");
  const sparse = statSync(of("sparse"));
  assert.equal(sparse.size, 50_000_000);
  assert.ok(sparse.blocks * 512 < 1_000_000, "holes stay holes");
  assert.deepEqual(readdirSync(join(folder, "..")).sort(), ["_data", "volume.json"]);

  // A populated volume is never populated again, and a second container may wait for the same volume.
  writeFileSync(of("old"), "mine");
  await hold(volumes, "b", use("db", { image }));
  assert.equal(readFileSync(of("old"), "utf8"), "mine");
  const plain = await hold(volumes, "c", use("plain"));
  assert.deepEqual(readdirSync(plain), []);
  const nowhere = await hold(volumes, "d", use("nowhere", { image: { ...image, path: "/not/there" } }));
  assert.deepEqual([readdirSync(nowhere), statSync(nowhere).mode & 0o7777], [[], 0o755]);
});

test("containers that start together on an empty volume see the same complete content", async () => {
  const volumes = await open("together");
  const image = { layers: makeImage("shared"), path: "/data" };
  // The first container has no content to copy, but sees what the others copy.
  const first = await hold(volumes, "first", use("site"));
  const folders = await Promise.all(["x", "y", "z"].map((id) => hold(volumes, id, use("site", { image }))));
  assert.deepEqual(new Set(folders), new Set([first]));
  assert.equal(readFileSync(join(first, "old"), "utf8"), "upper");
});

test("a crash while populating a volume leaves all content or none, and the next daemon finishes the work", async () => {
  const before = await open("crash");
  const image = { layers: makeImage("crashed"), path: "/data" };
  const folder = await hold(before, "a", use("db"));
  const beside = (name: string): string => join(folder, "..", name);
  mkdirSync(beside(".tsswarm-filling"));
  writeFileSync(beside(".tsswarm-filling/half"), "ha");
  mkdirSync(join(bed.base, "crash/.tmp/half"), { recursive: true });
  const again = await open("crash");
  await hold(again, "a", use("db", { image }));
  assert.equal(existsSync(join(folder, "half")), false);
  assert.equal(readFileSync(join(folder, "old"), "utf8"), "upper");
  while (readdirSync(join(bed.base, "crash/.tmp")).length > 0) await systemClock.sleep(1, bound());

  // The copy is complete, and one of two files was moved into place.
  const moved = await hold(again, "b", use("moved"));
  mkdirSync(join(moved, "../.tsswarm-filled"), { mode: 0o750 });
  writeFileSync(join(moved, "../.tsswarm-filled/second"), "2");
  writeFileSync(join(moved, "../.tsswarm-filled/first"), "old");
  writeFileSync(join(moved, "first"), "1");
  await hold(await open("crash"), "b", use("moved", { image }));
  assert.deepEqual(readdirSync(moved).sort(), ["first", "second"]);
  assert.equal(readFileSync(join(moved, "first"), "utf8"), "1");
  assert.equal(existsSync(join(moved, "../.tsswarm-filled")), false);
});

test("an aborted copy kills its process, and the next one starts over", async () => {
  const volumes = await open("abort");
  const layers = makeImage("large");
  for (let index = 0; index < 3_000; index++) writeFileSync(join(layers[1] ?? "", `srv/data/file${index}`), "x");
  const uses = [use("db", { image: { layers, path: "/data" } })];
  const stop = new AbortController();
  const filling = volumes.hold({ containerId: "a", task: "a", uses }, stop.signal);
  const temporary = join(bed.base, "abort/db/.tsswarm-filling");
  while (!existsSync(temporary) || readdirSync(temporary).length === 0) await systemClock.sleep(1, bound());
  stop.abort(new Error("stopped"));
  await assert.rejects(filling, /stopped/);
  const [folder = ""] = await volumes.hold({ containerId: "a", task: "a", uses }, bound());
  assert.equal(readdirSync(folder).length, 3_005);
});

test("a caller that stops waiting for a volume returns, and its request has no effect", async () => {
  const volumes = await open("impatient");
  const layers = makeImage("long");
  for (let index = 0; index < 3_000; index++) writeFileSync(join(layers[1] ?? "", `srv/data/file${index}`), "x");
  const filling = hold(volumes, "a", use("db", { image: { layers, path: "/data" } }));
  while (!existsSync(join(bed.base, "impatient/db/.tsswarm-filling"))) await systemClock.sleep(1, bound());
  const stop = new AbortController();
  const removing = volumes.remove("db", stop.signal);
  stop.abort(new Error("gone"));
  await assert.rejects(removing, /gone/);
  assert.equal(readdirSync(await filling).length, 3_005);
});

test("a failed volume creation leaves nothing behind", async () => {
  const volumes = await open("damaged");
  mkdirSync(join(bed.base, "damaged/db/_data"), { recursive: true });
  await assert.rejects(hold(volumes, "a", use("db")), {
    code: "FailedPrecondition",
    message: /its volume.json is corrupt/,
  });
  assert.deepEqual(readdirSync(join(bed.base, "damaged/.tmp")), []);
});

test("an anonymous volume stays while another container uses it by its generated name", async () => {
  const volumes = await open("borrowed");
  const own = await hold(volumes, "a", use(""));
  const [name = ""] = volumes.list().map((volume) => volume.name);
  assert.equal(await hold(volumes, "b", use(name)), own);
  await volumes.forget("a", bound());
  assert.ok(existsSync(own));
  await volumes.forget("b", bound());
  await (await open("borrowed")).reconcile(new Set(), bound());
  assert.equal(existsSync(own), false);
});

test("a volume in use is not removed, also after a restart, and anonymous volumes are removed with their container", async () => {
  const volumes = await open("users");
  const data = await hold(volumes, "db", use("data", { labels: { tier: "gold" } }));
  const own = await hold(volumes, "db2", use(""));
  writeFileSync(join(data, "file"), "kept");
  const again = await open("users");
  await assert.rejects(again.remove("data", bound()), {
    code: "FailedPrecondition",
    message: "remove data: volume is in use - [db.1 (id)]",
  });
  assert.deepEqual(
    again
      .list()
      .map(({ containers, labels }) => [containers, labels])
      .sort(),
    [
      [1, { "com.docker.volume.anonymous": "" }],
      [1, { tier: "gold" }],
    ],
  );
  // The container has exited but is not removed, so its volumes can still be inspected.
  await again.release("db2", bound());
  assert.ok(existsSync(own));
  await again.forget("db2", bound());
  await again.forget("db2", bound());
  assert.equal(existsSync(own), false);
  await again.reconcile(new Set(), bound());
  assert.equal(readFileSync(join(data, "file"), "utf8"), "kept");
  await again.remove("data", bound());
  await assert.rejects(again.remove("data", bound()), { code: "NotFound", message: "get data: no such volume" });
  assert.deepEqual(readdirSync(join(bed.base, "users")).sort(), [".removed", ".staged", ".tmp", ".trash", ".users"]);
});

test("a volume on another file system is mounted while in use, and removing it never deletes the data", async () => {
  const volumes = await open("mounts");
  const tmpfs = { type: "tmpfs", device: "tmpfs", o: "size=1m,mode=710,noexec" };
  const one = await hold(volumes, "a", use("memory", { options: tmpfs }));
  writeFileSync(join(one, "file"), "x");
  assert.equal(await hold(await open("mounts"), "b", use("memory")), one);
  const again = await open("mounts");
  assert.equal(readFileSync(join(one, "file"), "utf8"), "x");
  assert.equal(statSync(one).mode & 0o777, 0o710);
  assert.throws(() => writeFileSync(join(one, "large"), Buffer.alloc(2_000_000)), /ENOSPC/);
  await again.release("a", bound());
  assert.ok(existsSync(join(one, "file")));
  await again.release("b", bound());
  await again.release("b", bound());
  assert.deepEqual(readdirSync(one), []);

  // A copy that does not fit must leave no partial content that the next task would treat as complete.
  const image = { layers: makeImage("mounted"), path: "/data" };
  writeFileSync(join(image.layers[1] ?? "", "srv/data/large"), Buffer.alloc(2_000_000));
  await again.release("a", bound());
  await hold(again, "a", use("memory"));
  await assert.rejects(hold(again, "b", use("memory", { image })), /copying \/large: no space left on device/);
  assert.deepEqual(readdirSync(one), []);
  rmSync(join(image.layers[1] ?? "", "srv/data/large"));
  await hold(again, "b", use("memory", { image }));
  assert.deepEqual(readdirSync(one).sort(), ["deep", "link", "old", "one", "sparse"]);

  const host = join(bed.base, "host");
  mkdirSync(host);
  writeFileSync(join(host, "precious"), "x");
  const bind = await hold(again, "c", use("host", { options: { type: "none", device: host, o: "bind,ro" } }));
  assert.ok(existsSync(join(bind, "precious")));
  assert.throws(() => writeFileSync(join(bind, "new"), "x"), /EROFS/);
  // As if a crash had left it mounted.
  rmSync(join(bed.base, "mounts/.users/c"));
  await (await open("mounts")).remove("host", bound());
  assert.ok(existsSync(join(host, "precious")));
  await assert.rejects(hold(again, "d", use("server", { options: { type: "nosuchfs", device: "x" } })), {
    message: /failed to mount local volume server: the kernel does not support file system nosuchfs/,
  });
});

test("an empty volume that is read-only is mounted as it is", async () => {
  const volumes = await open("read-only");
  const options = { type: "tmpfs", device: "tmpfs", o: "ro" };
  const folder = await hold(volumes, "a", use("ro", { options, image: { layers: makeImage("ro"), path: "/data" } }));
  assert.deepEqual(readdirSync(folder), []);
  assert.throws(() => writeFileSync(join(folder, "new"), "x"), /EROFS/);
});

test("no process on the host can read a file server's password during the mount", async () => {
  const tool = new VolumeTool({ clock: systemClock });
  const target = join(bed.base, "secret");
  mkdirSync(target);
  const children = `/proc/self/task/${process.pid}/children`;
  const seen: string[] = [];
  while (seen.length === 0) {
    const mounting = tool.mount({ type: "tmpfs", device: "tmpfs", flags: 0, data: "mode=0751" }, target, bound());
    for (const pid of readFileSync(children, "utf8").trim().split(" ")) {
      const words = existsSync(`/proc/${pid}/cmdline`) ? readFileSync(`/proc/${pid}/cmdline`, "utf8") : "";
      if (words.includes(target)) seen.push(words);
    }
    await mounting;
    assert.equal(statSync(target).mode & 0o777, 0o751);
    await tool.unmount(target, bound());
  }
  assert.doesNotMatch(seen.join(), /0751/);
});

test("an invalid volume name creates no directory", async () => {
  const volumes = await open("names");
  for (const name of ["..", ".users", "a/../../b", "/etc", "a", "-x", "x".repeat(256), "a\0b"]) {
    const made = volumes.create({ name, driver: "", labels: {}, options: {} }, bound());
    await assert.rejects(made, { code: "InvalidArgument" }, name);
  }
  assert.deepEqual(readdirSync(join(bed.base, "names")).sort(), [".removed", ".staged", ".tmp", ".trash", ".users"]);
  const { name } = await volumes.create({ name: "", driver: "local", labels: {}, options: {} }, bound());
  assert.match(name, /^[0-9a-f]{64}$/);
  assert.ok(lstatSync(join(bed.base, "names", name, "_data")).isDirectory());
});

test("prune removes unused volumes and reports the space reclaimed", async () => {
  const volumes = await open("prune");
  writeFileSync(join(await hold(volumes, "a", use("used")), "file"), "12345");
  writeFileSync(join(await hold(volumes, "b", use("free")), "file"), "12345");
  await volumes.forget("b", bound());
  const removed: unknown[] = [];
  for await (const one of volumes.prune(() => true, bound())) removed.push(one);
  assert.deepEqual(removed, [{ name: "free", sizeBytes: 5 }]);
  assert.deepEqual(
    volumes.list().map(({ name }) => name),
    ["used"],
  );
});

test("on a disk without a free block or inode, a removal is remembered and frees the space", async (t) => {
  const disk = join(bed.base, "full");
  mkdirSync(disk);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=1m,nr_inodes=32", "tmpfs", disk]);
  t.after(() => execFileSync("umount", ["--lazy", disk]));
  const volumes = await open("full");
  const { mountpoint } = await volumes.create(use("data"), bound());
  assert.throws(() => writeFileSync(join(mountpoint, "large"), Buffer.alloc(2_000_000)), { code: "ENOSPC" });
  for (let at = 0; statfsSync(disk).ffree > 0; at += 1) writeFileSync(join(mountpoint, `${at}`), "");
  await volumes.remove("data", bound());
  await spinUntil(() => readdirSync(join(disk, ".tmp")).length === 0);
  // The kernel frees a file's blocks after it has removed its name.
  await spinUntil(() => statfsSync(disk).bfree === statfsSync(disk).blocks);
  assert.deepEqual((await open("full")).removals(), [{ name: "data" }]);
});

test("a removed volume whose data directory cannot be moved does not keep the daemon from starting", async (t) => {
  const volumes = await open("stuck");
  const { mountpoint } = await volumes.create(use("data"), bound());
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", mountpoint]);
  const rest = join(bed.base, "stuck/.tmp");
  t.after(() => execFileSync("umount", ["--lazy", ...readdirSync(rest).map((name) => join(rest, name, "_data"))]));
  await volumes.remove("data", bound());
  assert.deepEqual((await open("stuck")).removals(), [{ name: "data" }]);
});

test("a volume whose directory has just vanished is created again, unless the task requires its data", async () => {
  const volumes = await open("vanished");
  const lose = (): void => rmSync(join(bed.base, "vanished/db"), { recursive: true });
  await hold(volumes, "a", use("db"));
  lose();
  assert.deepEqual(readdirSync(await hold(volumes, "b", use("db"))), []);
  lose();
  const request = { containerId: "c", task: "c.1 (id)", uses: [use("db")], required: ["db"] };
  await assert.rejects(volumes.hold(request, bound()), /is missing from this node/);
});

for (const kind of ["data directory", "device"] as const)
  test(`a container does not start while the disk at a volume's ${kind} is not mounted`, async (t) => {
    const dir = `bare-${kind.replace(" ", "-")}`;
    const volumes = await open(dir);
    const disk = join(bed.base, kind === "device" ? "bare-disk" : `${dir}/db/_data`);
    const options = kind === "device" ? { type: "none", o: "bind", device: disk } : {};
    await volumes.create(use("db", { options }), bound());
    mkdirSync(disk, { recursive: true });
    const mount = (): unknown => execFileSync("mount", ["-t", "tmpfs", "tmpfs", disk]);
    const unmount = (): unknown => spawnSync("umount", [disk]);
    t.after(unmount);
    const run = (change?: Partial<VolumeUse>): Promise<string> =>
      hold(volumes, "a", use("db", change)).finally(() => volumes.forget("a", bound()));
    const bare = /volume db has its files on \S+, which is not mounted on this node: mount it, or delete (\S+) /;

    // The report covers a container that was started before the disk was known.
    for (const notice of [() => new VolumeInventory(volumes).take(bound()), run]) {
      mount();
      await notice();
      unmount();
      await new VolumeInventory(volumes).take(bound());
      await assert.rejects(run(), bare);
      await assert.rejects(run({ readOnly: true }), bare);
      const backup = volumes.copies.pinned({ name: "db", reason: "a backup" }, () => Promise.resolve(), bound());
      await assert.rejects(backup, bare);
      // For a mount that declares its device, the leader decides.
      if (kind === "device") await run({ options });
      mount();
      await run();
      unmount();
      rmSync(bare.exec(await run().catch(String))?.[1] ?? "");
      await run();
    }
  });
