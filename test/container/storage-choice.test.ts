// How a state directory gets its storage driver and keeps it, on real file systems.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { checkStorage } from "../../deploy/cli/doctor/storage.ts";
import { claimStorage } from "../../deploy/daemon/host/storage.ts";
import { loadDaemonOptions } from "../../deploy/daemon/settings/options.ts";
import type { StorageChoice, StorageDriverName } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";

const signal = AbortSignal.timeout(120_000);

/** With arguments for mount(8), the directory is a new file system. */
function stateOn(t: TestContext, ...mount: readonly string[]): string {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-choice-"));
  if (mount.length > 0) execFileSync("mount", [...mount, "none", dir]);
  t.after(() => {
    if (mount.length > 0) execFileSync("umount", ["--lazy", dir]);
    rmSync(dir, { recursive: true });
  });
  return dir;
}

function claim(stateDir: string, storageDriver?: StorageDriverName): Promise<StorageChoice> {
  return claimStorage({ stateDir, storageDriver }, systemClock, signal);
}

async function doctor(stateDir: string): Promise<string> {
  const env = { TSSWARM_CONFIG_FILE: "" };
  const { checks } = await checkStorage({ stateDir, dir: join(stateDir, "check") }, { env, signal });
  return checks.map(({ detail, name, ok }) => `${ok ? "ok" : "failed"} ${name} ${detail}`).join("\n");
}

test("a new node gets overlay2, and the doctor records nothing", async (t) => {
  const dir = stateOn(t);
  assert.equal(await doctor(dir), `ok storage overlay2: the default\nok overlayfs on ${dir}`);
  assert.deepEqual(readdirSync(dir), []);
  assert.deepEqual(await claim(dir), { driver: "overlay2", reason: "the default" });
  assert.deepEqual(readdirSync(dir), ["storage.json"]);
});

test("without extended attributes, a new node gets vfs", async (t) => {
  const dir = stateOn(t, "-t", "ramfs");
  for (const driver of ["overlay2", "btrfs"] as const)
    await assert.rejects(claim(dir, driver), /does not work here .*remove the storage-driver setting/);
  assert.deepEqual(readdirSync(dir), []);
  assert.equal((await claim(dir)).driver, "vfs");
  assert.match(await doctor(dir), /^ok storage vfs: overlay2 does not work here \(trusted extended .*; btrfs does not/);
});

test("a disk that fills up at any step of the probe selects no other driver", async (t) => {
  const dir = stateOn(t, "-t", "tmpfs", "-o", "nr_inodes=1");
  let inodes = 1;
  while (!existsSync(join(dir, "storage.json"))) {
    await claim(dir).catch((error: unknown) =>
      assert.match(String(error), /cannot test storage driver overlay2.*free space/),
    );
    execFileSync("mount", ["-o", `remount,nr_inodes=${++inodes}`, dir]);
  }
  assert.ok(inodes > 10);
  assert.equal((await claim(dir)).driver, "overlay2");
});

test("a daemon that may not mount records no driver", (t) => {
  const dir = stateOn(t);
  const script = `import { claimStorage } from "${import.meta.resolve("../../deploy/daemon/host/storage.ts")}";
    import { systemClock } from "${import.meta.resolve("../../proto/base/clock.ts")}";
    await claimStorage({ stateDir: "${dir}" }, systemClock, AbortSignal.timeout(60_000));`;
  const words = [
    "--bounding-set=-sys_admin",
    "--inh-caps=-sys_admin",
    process.execPath,
    "--input-type=module",
    "-e",
    script,
  ];
  assert.throws(() => execFileSync("setpriv", words, { stdio: "pipe" }), /vfs does not work here .*root's privileges/);
  assert.deepEqual(readdirSync(dir), []);
});

test("the state of a release means overlay2, even where it does not work or nothing can be written", async (t) => {
  const dir = stateOn(t, "-t", "ramfs");
  mkdirSync(join(dir, "images"));
  assert.match(await doctor(dir), /^failed storage this node uses overlay2, which does not work .*--storage-driver/);
  execFileSync("mount", ["-o", "remount,ro", dir]);
  assert.equal((await claim(dir)).driver, "overlay2");
  assert.equal((await claim(dir, "overlay2")).driver, "overlay2");
});

test("a switch is rejected while it would hide data, and then outlasts the setting", async (t) => {
  const dir = stateOn(t);
  for (const path of ["images/layers/.tmp-1", "engine/old.gone", "containers/finished", "volumes/data"])
    mkdirSync(join(dir, path), { recursive: true });
  for (const path of ["images/layers/a", "engine/a", "containers/a/upper"]) {
    mkdirSync(join(dir, path), { recursive: true });
    await assert.rejects(claim(dir, "vfs"), /from overlay2 to vfs, because that would hide data .*: 1\): .*drain/);
    assert.equal(existsSync(join(dir, "storage.json")), false);
    rmSync(join(dir, path), { recursive: true });
  }
  await claim(dir, "vfs");
  assert.deepEqual(await claim(dir), { driver: "vfs", reason: "set with --storage-driver" });
  writeFileSync(join(dir, "storage.json"), "");
  await assert.rejects(claim(dir), /cannot read .*storage\.json/);
});

test("daemon.json takes Docker's keys", (t) => {
  const path = join(stateOn(t), "daemon.json");
  const load = (settings: object): unknown => {
    writeFileSync(path, JSON.stringify(settings));
    const { options } = loadDaemonOptions(["--config-file", path]);
    return [options.storageDriver, options.defaultStorageOptions];
  };
  assert.deepEqual(load({ "storage-driver": "overlay", "storage-opts": ["overlay2.size=1G"] }), [
    "overlay2",
    { size: "1G" },
  ]);
  assert.deepEqual(load({ "storage-driver": "", "storage-opts": [] }), load({}));
  assert.throws(() => load({ "storage-driver": "zfs" }), /"zfs": use one of overlay2, btrfs, vfs/);
  assert.throws(() => load({ "storage-opts": ["dm.basesize=1G"] }), /unknown storage option "dm.basesize"/);
  assert.throws(() => load({ "storage-opts": ["size=10"] }), /at least 10MiB/);
});
