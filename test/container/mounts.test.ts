// Bind, tmpfs and volume options on the real kernel.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { readCreateRequest } from "../../deploy/docker/json/container/read-create.ts";
import { Fields } from "../../deploy/docker/json/fields.ts";
import { libc } from "../../native/ffi.ts";
import { openCgroups } from "../../native/index.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { NEVER, exec, logOf, openEngine } from "./support/engine.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const { close, engine, run, volumes } = await openEngine(bed, "state");
/** A shared mount of the host. */
const media = join(bed.base, "media");
mountTmpfs(media);
execFileSync("mount", ["--make-shared", media]);

after(async () => {
  await Promise.all(engine.list().map((container) => container.remove({ force: true, volumes: true })));
  close();
  execFileSync("umount", ["--recursive", media]);
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

function mountTmpfs(dir: string): void {
  mkdirSync(dir);
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", dir]);
}

async function outputOf(script: string, ...mounts: Partial<Mount>[]): Promise<string> {
  const container = await run(`exec 2>&1; ${script}`, {
    container: { mounts: mounts.map((each) => Mount.create(each)) },
  });
  return (await logOf(container)).join("\n");
}

test("nothing is mounted below a bind on /dev, so the container sees the host's terminals", async () => {
  const dev = { source: "/dev", target: "/dev", readOnly: true };
  assert.equal(await outputOf("stat -c %d /dev/pts", dev), String(statSync("/dev/pts").dev));
  assert.notEqual(await outputOf("stat -c %d /dev/pts"), String(statSync("/dev/pts").dev));
  const terminal = await run("test -t 0 && echo terminal", { container: { tty: true, mounts: [Mount.create(dev)] } });
  assert.match((await logOf(terminal)).join(), /^terminal/);
});

test("a bind that contains the daemon's state follows the host's mounts, as a slave if it is writable", async () => {
  const mounts = [
    Mount.create({ source: bed.base, target: "/host" }),
    Mount.create({ source: bed.base, target: "/readonly", readOnly: true }),
    Mount.create({ source: bed.base, target: "/private", bindPropagation: "rprivate" }),
    Mount.create({ source: media, target: "/media" }),
  ];
  const container = await run("exec sleep 600", { container: { mounts } });
  mountTmpfs(join(media, "disk"));
  writeFileSync(join(media, "disk/file"), "");
  const list = (): Promise<string> => exec(container, "sh", "-c", "ls /*/media/disk/* /media/disk");
  await untilPasses(async () =>
    assert.equal(await list(), "0 /host/media/disk/file\n/readonly/media/disk/file\n\n/media/disk:"),
  );
  assert.deepEqual(
    container.view().mounts.map(({ mount }) => mount.bindPropagation),
    ["rslave", "", "rprivate", ""],
  );
});

test("a read-only bind gets later mounts and unmounts, and can write to them only as a slave", async () => {
  for (const name of ["nested", "hidden"]) mountTmpfs(join(media, name));
  const mounts = [
    Mount.create({ source: "/", target: "/host", readOnly: true }),
    Mount.create({ type: Mount_Type.TMPFS, target: `/host${media}/hidden`, readOnly: true }),
    Mount.create({ source: bed.base, target: "/monitor", readOnly: true, bindPropagation: "rslave" }),
  ];
  const container = await run("exec sleep 600", { container: { mounts } });
  const sh = (script: string): Promise<string> => exec(container, "sh", "-c", `cd /host${media}; ${script}`);
  for (const name of ["hidden/more", "later on", "later on/deeper"]) mountTmpfs(join(media, name));
  writeFileSync(join(media, "later on/deeper/file"), "data");
  await untilPasses(async () => assert.equal(await sh("cat later*/deeper/file"), "0 data"));
  assert.equal(await sh("ls -A hidden"), "0");
  await sh('for d in nested later* later*/deeper; do touch "$d/host" "/monitor/media/$d/monitor"; done');
  assert.deepEqual(globSync("**/{host,monitor}", { cwd: media }).sort(), [
    "later on/deeper/monitor",
    "later on/monitor",
  ]);
  execFileSync("umount", ["--recursive", ...["nested", "hidden", "later on"].map((name) => join(media, name))]);
  const left = `grep -o ' /host${media}/[a-z]*' /proc/mounts`;
  await untilPasses(async () => assert.doesNotMatch(await sh(left), /nested|later/));
  assert.match(await sh(`grep ' /host${media}/hidden' /proc/mounts`), /noexec/, "its own mount stays");
});

test("a read-only bind does not make the host's brief mounts busy", async () => {
  await run("exec sleep 600", { container: { mounts: [Mount.create({ source: "/", target: "/h", readOnly: true })] } });
  const mount = libc<(...args: [string, string, string, number, string]) => number>(
    "int mount(const char *source, const char *target, const char *type, unsigned long flags, const char *data)",
  );
  const umount = libc<(target: string) => number>("int umount(const char *target)");
  const dir = join(media, "brief");
  mkdirSync(dir);
  let busy = 0;
  // Programs start too slowly to meet the moment in which a mount is cloned.
  for (let round = 0; round < 200; round++) {
    assert.equal(mount("brief", dir, "tmpfs", 0, ""), 0);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, (round % 20) / 10);
    if (umount(dir) === 0) continue;
    busy += 1;
    execFileSync("umount", ["--lazy", dir]);
  }
  // Constant changes are still followed once a second.
  assert.ok(busy <= 2, `${busy} unmounts failed`);
});

test("a private bind does not keep a volume mounted that the node has unmounted", async () => {
  const target = join(media, "_data");
  mountTmpfs(target);
  const mounts = [Mount.create({ source: bed.base, target: "/host", readOnly: true, bindPropagation: "rprivate" })];
  const container = await run("exec sleep 600", { container: { mounts } });
  const count = (): Promise<string> => exec(container, "grep", "-c", "/media/_data", "/proc/mounts");
  assert.equal(await count(), "0 1");
  execFileSync(`${import.meta.dirname}/../../native/build/tsswarm-volume`, ["unmount", target, "everywhere"]);
  assert.equal(await count(), "1 0");
  assert.deepEqual(globSync(`${target}*`), [target]);
});

test("a shared bind is rejected unless the container's mounts can reach the host", async () => {
  const disk = join(media, "private");
  mountTmpfs(disk);
  execFileSync("mount", ["--make-private", disk]);
  symlinkSync(disk, join(media, "link"));
  for (const source of [disk, join(media, "link"), join(disk, "new")])
    await assert.rejects(outputOf("true", { source, target: "/m", bindPropagation: "rshared", bindCreateSrc: true }), {
      message: new RegExp(`cannot be rshared.*run "mount --make-rshared ${disk}"`),
    });
  execFileSync("mount", ["--make-rshared", disk]);
  assert.equal(await outputOf("echo ran", { source: disk, target: "/m", bindPropagation: "rshared" }), "ran");
});

test("a read-only bind includes the mounts below it, unless they are to stay writable", async () => {
  mountTmpfs(join(media, "below"));
  const script = "touch /top/x; touch /top/below/x && echo written";
  const top = { source: media, target: "/top", readOnly: true };
  assert.match(await outputOf(script, top), /top\/x: Read-only.*\n.*below\/x: Read-only.*$/);
  assert.match(await outputOf(script, { ...top, bindReadOnlyNonRecursive: true }), /top\/x: Read-only.*\nwritten$/);
});

test("a tmpfs has its further options", async () => {
  const script = "cp /bin/busybox /t/echo; /t/echo ran; stat -c %u:%g /t";
  const tmpfs = { type: Mount_Type.TMPFS, target: "/t" };
  assert.match(await outputOf(script, tmpfs), /Permission denied\n0:0$/);
  assert.equal(await outputOf(script, { ...tmpfs, tmpfsOptions: ["exec", "uid=7", "gid=8"] }), "ran\n7:8");
});

test("writable-cgroups decides whether a container can create cgroups, which are removed with it", async () => {
  const script = "dir=/sys/fs/cgroup; test -d $dir/pids && dir=$dir/pids; mkdir $dir/child 2>&1 && echo made";
  for (const [host, expected] of [
    [{}, /Read-only/],
    [{ SecurityOpt: ["writable-cgroups=true"] }, /^made$/],
    [{ SecurityOpt: ["writable-cgroups=false"], Privileged: true }, /Read-only/],
  ] as const) {
    const { options } = readCreateRequest(Fields.of({ Image: "tiny", HostConfig: host })).config;
    const container = await run(script, { options });
    assert.match((await logOf(container)).join(), expected);
    await container.remove({ force: true, volumes: true });
    assert.deepEqual(globSync(`/sys/fs/cgroup/{.,*}${bed.cgroupParent}/${container.id}`), []);
  }
});

test("an empty volume subpath is populated from the image, unless it is nocopy or outside the volume", async () => {
  const { mountpoint } = await volumes.create({ name: "parts", driver: "", labels: {}, options: {} }, NEVER);
  const outside = join(bed.base, "outside");
  for (const dir of [join(mountpoint, "filled"), join(mountpoint, "bare"), outside]) mkdirSync(dir);
  symlinkSync(outside, join(mountpoint, "link"));
  const part = { type: Mount_Type.VOLUME, source: "parts", target: "/etc" };
  assert.equal(await outputOf("ls /etc/passwd", { ...part, volumeSubpath: "filled" }), "/etc/passwd");
  assert.match(await outputOf("ls /etc/passwd", { ...part, volumeSubpath: "bare", volumeNoCopy: true }), /No such/);
  await assert.rejects(outputOf("true", { ...part, volumeSubpath: "link" }), /link is outside the volume/);
  assert.deepEqual(readdirSync(outside), []);
  assert.deepEqual(readdirSync(mountpoint).sort(), ["bare", "filled", "link"]);
});
