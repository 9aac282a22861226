// The backup and restore jobs with real restic, rsync and btrfs, on volumes in temporary directories.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, statSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { backupJobs } from "../../agent/volume/backup/jobs.ts";
import type { LocalVolumes } from "../../agent/volume/local.ts";
import { createSnapshot } from "../../agent/volume/restic/snapshots.ts";
import { Restic } from "../../agent/volume/restic/restic.ts";
import type { JobProgress, JobResult } from "../../agent/volume/types.ts";
import { systemClock } from "../../proto/base/clock.ts";
import type { BackupRepository } from "../../proto/gen/backup-specs.ts";
import { BackupWork, RestoreWork, VolumeJob } from "../../proto/gen/volume-jobs.ts";
import { listOf, recordList } from "./support/image-list.ts";
import { createVolume, describeTree, fillWithOddities, openVolumes } from "./support/plain-volumes.ts";
import { shell, temporaryDir } from "./support/plain-volumes.ts";
import { PASSPHRASE, type ResticRig, resticRig, writeLock } from "./support/restic.ts";

interface Watch {
  readonly progress?: (progress: JobProgress) => void;
  readonly signal?: AbortSignal;
  readonly restic?: Restic;
}

interface Rig extends ResticRig {
  readonly volumes: LocalVolumes;
  readonly repository: BackupRepository;
  readonly backUp: (work?: Partial<BackupWork>, watch?: Watch) => Promise<string>;
  /** Restores into the staged copy "s1" of the volume, by default "copy". */
  readonly restore: (work: Partial<RestoreWork> & { volume?: string }, watch?: Watch) => Promise<JobResult>;
  /** Activates that copy, and returns its files' directory. */
  readonly activate: () => Promise<string>;
}

async function open(t: TestContext, disk?: string): Promise<Rig> {
  const base = resticRig(t);
  const volumes = await openVolumes(join(temporaryDir(t, disk), "volumes"));
  const repository = await base.repositories.connect(base.location, PASSPHRASE, t.signal);
  const run = async (job: Pick<VolumeJob, "volume" | "work">, watch: Watch = {}): Promise<JobResult> => {
    const { progress = () => undefined, restic = base.restic, signal = t.signal } = watch;
    const jobs = await backupJobs({
      volumes,
      containers: () => [],
      clock: systemClock,
      restic: () => Promise.resolve(restic),
    });
    const peer = { peerAddr: "", peerName: "", connect: () => assert.fail("there is no peer") };
    const handler = job.work?.$case === "backup" ? jobs.backup : jobs.restore;
    return handler.run({
      ...peer,
      job: VolumeJob.create(job),
      repository,
      progress,
      signal,
      confirm: () => Promise.resolve(),
    });
  };
  return {
    ...base,
    volumes,
    repository,
    backUp: async (work, watch) =>
      (await run({ volume: "data", work: { $case: "backup", value: BackupWork.create(work) } }, watch)).snapshotId ??
      "",
    restore: ({ volume = "copy", ...work }, watch) =>
      run({ volume, work: { $case: "restore", value: RestoreWork.create({ ...work, stagedId: "s1" }) } }, watch),
    activate: async () => {
      await volumes.copies.activate("copy", { lineage: "l", epoch: 1, stagedId: "s1", overwrite: false }, t.signal);
      return filesOf(volumes, "copy", t.signal);
    },
  };
}

async function filesOf(volumes: LocalVolumes, name: string, signal: AbortSignal): Promise<string> {
  const volume = volumes.copies.find(name);
  if ("size" in volume.record.options) await (await volumes.sized()).mount(volume, signal);
  return join(volume.path, "_data");
}

test("a restore has everything that the volume had, and so has one with plain restic", async (t) => {
  const { activate, backUp, dir, plain, repositories, repository, restore, volumes } = await open(t);
  const data = await createVolume(volumes);
  fillWithOddities(data);
  // restic 0.14 does not store the extended attributes of symbolic links.
  shell("ln -sf /etc/hostname absolute; chown -h 7:8 absolute", data);
  const socket = createServer().listen(join(data, "sub/empty/socket"));
  await once(socket, "listening");
  const snapshotId = await backUp({ clusterId: "c1" }).finally(() => socket.close());
  const { backups } = await repositories.list(repository, "data", t.signal);
  assert.partialDeepStrictEqual(backups, [{ id: snapshotId, kind: "volume", volume: "data", clusterId: "c1" }]);
  const { warnings } = await restore({ snapshotId });
  const restored = await activate();
  await plain("restore", "latest", "--tag=volume=data", `--target=${dir}/plain`);
  // Closing the socket changed its directory's time.
  const describe = (root: string): object => ({ ...describeTree(root), "./sub/empty": undefined });
  assert.deepEqual(describe(restored), describe(data));
  assert.deepEqual(describe(`${dir}/plain/volume`), describe(data));
  assert.deepEqual(volumes.copies.find("copy").record.labels, { team: "shop" });
  assert.ok(statSync(join(restored, "sparse")).blocks < 1_000);
  assert.deepEqual(warnings, []);
});

test("an empty volume keeps its owner, and a change that keeps size and time is backed up", async (t) => {
  const { activate, backUp, plain, restore, volumes } = await open(t);
  const data = await createVolume(volumes);
  shell("chown 7:8 .; chmod 710 .", data);
  await restore({ snapshotId: await backUp() });
  assert.deepEqual(describeTree(await activate()), describeTree(data));
  for (const word of ["one", "two"]) {
    shell(`echo ${word} > file; touch -d 2020-01-01 file`, data);
    assert.equal(await plain("dump", await backUp(), "/volume/file"), `${word}\n`);
  }
});

test("a sized volume comes back on btrfs, with the larger size that its service has by now", async (t) => {
  const { activate, backUp, restore, volumes } = await open(t);
  await volumes.create({ name: "data", driver: "", labels: {}, options: { size: "128M" } }, t.signal);
  try {
    const data = await filesOf(volumes, "data", t.signal);
    shell("mkdir sub; echo row > sub/table; chown -R 999:999 .", data);
    await restore({ snapshotId: await backUp(), options: { size: "160M" } });
    assert.deepEqual(describeTree(await activate()), describeTree(data));
    assert.deepEqual(volumes.copies.find("copy").record.options, { size: "160M" });
  } finally {
    for (const { name } of volumes.named()) await volumes.remove(name, t.signal);
    await volumes.staging.keepOnly(new Set(), t.signal);
  }
});

for (const [what, script, size] of [
  ["a sparse file that is longer than the volume", "echo a > f; truncate -s 300M f; echo z >> f", /^128M$/],
  ["reflinked files", "yes | head -c 50M > f; for n in 1 2 3; do cp --reflink f f$n; done", /^320M$/],
  ["no space left", "for n in 1 2 3 4; do yes > f$n 2>/dev/null; sync -f .; done", /^(128|192|256)M$/],
] as const)
  test(`a sized volume with ${what} is restored, and grows only with a warning`, async (t) => {
    const { activate, backUp, restore, volumes } = await open(t);
    const options = { size: "128M" };
    await volumes.create({ name: "data", driver: "", labels: {}, options }, t.signal);
    try {
      const data = await filesOf(volumes, "data", t.signal);
      shell(`set +e; ${script}`, data);
      const { warnings } = await restore({ snapshotId: await backUp(), options });
      assert.deepEqual(describeTree(await activate()), describeTree(data));
      const { path, record } = volumes.copies.find("copy");
      assert.match(record.options["size"] ?? "", size);
      assert.equal(warnings?.length, record.options["size"] === options.size ? 0 : 1);
      assert.ok(statSync(join(path, "btrfs.img")).size <= 320 * 2 ** 20);
    } finally {
      for (const { name } of volumes.named()) await volumes.remove(name, t.signal);
      await volumes.staging.keepOnly(new Set(), t.signal);
    }
  });

test("a disk that fills up during a restore is reported as the node's", async (t) => {
  const { backUp, restore, volumes } = await open(t, "tmpfs");
  const data = await createVolume(volumes);
  writeFileSync(join(data, "file"), Buffer.alloc(2 ** 20, 1));
  const progress = (): void => shell("yes >> filler 2>/dev/null || true", data);
  await assert.rejects(restore({ snapshotId: await backUp() }, { progress }), {
    message: /^the node ran out of disk space for volume copy/,
  });
});

test("a restore is refused before it downloads if it would overwrite data or not fit", async (t) => {
  const { backUp, restore, volumes } = await open(t, "tmpfs");
  const data = await createVolume(volumes);
  writeFileSync(join(data, "file"), Buffer.alloc(20 * 2 ** 20, 1));
  const snapshotId = await backUp();
  await assert.rejects(restore({ snapshotId, volume: "data" }), /data of its own/);
  await assert.rejects(restore({ snapshotId, volume: "data", overwrite: true, stack: "shop" }), /does not belong/);
  await assert.rejects(backUp({ stack: "shop" }), /does not belong/);
  await assert.rejects(restore({ snapshotId: "latest" }), /there is no backup "latest"/);
  writeFileSync(join(data, "more"), Buffer.alloc(25 * 2 ** 20, 1));
  await assert.rejects(restore({ snapshotId }), /not enough disk space for volume copy/);
  assert.equal(await volumes.staging.isComplete("s1"), false);
});

test("a restore brings back the list of an image's files", async (t) => {
  const { activate, backUp, restore, volumes } = await open(t);
  await createVolume(volumes);
  const files = await recordList(volumes, "/page", t.signal);
  await restore({ snapshotId: await backUp() });
  assert.deepEqual(readdirSync(await activate()), []);
  assert.deepEqual(await listOf(volumes, "copy"), files);
});

test("a backup cannot bring options that mount a path, or pass for complete when files are missing", async (t) => {
  const { activate, dir, repository, restic, restore, volumes } = await open(t);
  mkdirSync(join(dir, "files"));
  writeFileSync(join(dir, "files/one"), "1");
  const manifest = { name: "data", labels: {}, allocatedBytes: 1, options: { type: "none", o: "bind", device: dir } };
  const add = (entries: number): Promise<string> => {
    const names = { volume: "data", stack: "", node: "", clusterId: "", series: "" };
    const description = { ...names, entries, sizeBytes: 1, capacityBytes: 0 };
    const mounts = [{ source: join(dir, "files"), target: "/volume" }];
    const files = { "volume.json": JSON.stringify(manifest) };
    return createSnapshot({ restic, repository }, { description, mounts, files }, t.signal);
  };
  await assert.rejects(restore({ snapshotId: await add(2) }), /incomplete: it has 1 of 2 files/);
  assert.equal(await volumes.staging.isComplete("s1"), false);
  await restore({ snapshotId: await add(1) });
  assert.deepEqual(readdirSync(await activate()), ["one"]);
  assert.deepEqual(volumes.copies.find("copy").record.options, {});
});

test("a snapshot that restic calls incomplete fails the job and is not listed", async (t) => {
  const { backUp, dir, plain, repositories, repository, restic, volumes } = await open(t);
  writeFileSync(join(await createVolume(volumes), "file"), "1");
  const path = join(dir, "restic-with-read-errors");
  writeFileSync(path, `#!/bin/sh\n/usr/bin/restic "$@" || exit\n[ "$1" != backup ] || exit 3\n`, { mode: 0o755 });
  const failing = new Restic({ ...restic.options, dir: join(dir, "other"), path });
  await assert.rejects(backUp({}, { restic: failing }), /could not read some files/);
  assert.deepEqual((await repositories.list(repository, undefined, t.signal)).backups, []);
  assert.partialDeepStrictEqual(JSON.parse(await plain("snapshots", "--json")), [{ tags: ["incomplete"] }]);
});

test("a directory that is not mounted fails a backup and stays empty", async (t) => {
  const { backUp, location, volumes } = await open(t);
  await createVolume(volumes);
  renameSync(location.url, `${location.url}.away`);
  await assert.rejects(backUp(), /the directory does not exist on this node/);
  assert.ok(!existsSync(location.url));
  mkdirSync(location.url);
  await assert.rejects(backUp(), /there is no repository/);
  assert.deepEqual(readdirSync(location.url), []);
});

test("cancelled jobs leave no lock and no complete copy, and can be repeated", async (t) => {
  const { activate, backUp, dir, location, restic, restore, volumes } = await open(t);
  const bytes = randomBytes(24 * 2 ** 20);
  writeFileSync(join(await createVolume(volumes), "file"), bytes);
  const path = join(dir, "slow-restic");
  // restic 0.14 needs a free connection to remove its lock.
  const flags = "--limit-upload=256 --limit-download=4096 --option=local.connections=8";
  writeFileSync(path, `#!/bin/sh\nexec /usr/bin/restic ${flags} "$@"\n`, { mode: 0o755 });
  const cancelled = (): Watch => {
    const stop = new AbortController();
    const progress = ({ doneBytes = 0 }: JobProgress): void => {
      if (doneBytes > 0) stop.abort(new Error("cancelled"));
    };
    return { progress, signal: stop.signal, restic: new Restic({ ...restic.options, dir: join(dir, "other"), path }) };
  };
  await assert.rejects(backUp({}, cancelled()), /cancelled/);
  for (const name of ["locks", "snapshots"]) assert.deepEqual(readdirSync(join(location.url, name)), []);
  const snapshotId = await backUp();
  await assert.rejects(restore({ snapshotId }, cancelled()), /cancelled/);
  assert.equal(await volumes.staging.isComplete("s1"), false);
  await restore({ snapshotId });
  assert.ok(readFileSync(join(await activate(), "file")).equals(bytes));
});

test("an exclusive lock delays a backup but not a restore", async (t) => {
  const { backUp, location, plain, restic, restore, volumes } = await open(t);
  writeFileSync(join(await createVolume(volumes), "file"), "1");
  const snapshotId = await backUp();
  const lock = writeLock(location.url, await plain("cat", "masterkey"), Date.now());
  await restore({ snapshotId });
  // The backup sleeps between attempts, and the lock must have survived those so far.
  const clock = { ...systemClock, sleep: (): Promise<void> => rm(lock) };
  await backUp({}, { restic: new Restic({ ...restic.options, clock }) });
  assert.ok(!existsSync(lock));
});

test("a damaged repository fails the restore", async (t) => {
  const { backUp, location, restore, volumes } = await open(t);
  writeFileSync(join(await createVolume(volumes), "file"), randomBytes(200_000));
  const snapshotId = await backUp();
  const packs = readdirSync(join(location.url, "data"), { recursive: true, encoding: "utf8" });
  const pack = packs.map((name) => join(location.url, "data", name)).find((path) => statSync(path).size > 200_000);
  assert.ok(pack !== undefined);
  writeFileSync(pack, readFileSync(pack).fill(0, 1_000, 1_100));
  await assert.rejects(restore({ snapshotId }), /needs data that is missing or corrupt/);
  assert.equal(await volumes.staging.isComplete("s1"), false);
});
