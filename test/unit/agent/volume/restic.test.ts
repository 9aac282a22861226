// The rules around restic that need no program: tags, its confinement, its errors and a backup's manifest.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseManifest, restoredVolume } from "../../../../agent/volume/backup/manifest.ts";
import { resticFailure, stoppedFailure } from "../../../../agent/volume/restic/failure.ts";
import { checkRepository, resticProgram } from "../../../../agent/volume/restic/program.ts";
import { backupOf, tagsOf } from "../../../../agent/volume/restic/tags.ts";
import { Workspace } from "../../../../agent/volume/restic/workspace.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { type StoredBackup, isRepositoryBusy } from "../../../../proto/model/volume/repository.ts";

const S3 = BackupRepository.create({
  url: "s3:https://s3.example.com/bucket",
  accessKeyId: "id",
  secretAccessKey: "the-secret-access-key",
  password: "the-key-of-the-nodes",
});
const HOST = { cache: "/state/cache", scratch: "/state/runs/1", environment: {} };

function backup(time: string, changes: Partial<StoredBackup> = {}): StoredBackup {
  return {
    id: time,
    kind: "volume",
    createdAtMs: Date.parse(`${time}Z`),
    volume: "db",
    stack: "shop",
    node: "w1",
    clusterId: "c1",
    series: "s1",
    sizeBytes: 9,
    entries: 2,
    capacityBytes: 0,
    ...changes,
  };
}

test("tags describe a backup, and other snapshots are ignored", () => {
  const stored = backup("2025-01-06T00:00", { id: "a".repeat(64), capacityBytes: 2 ** 40 });
  const snapshot = { id: stored.id, hostname: "tsswarm", time: "2025-01-06T01:00:00.000000001+01:00" };
  const tags = tagsOf(stored);
  assert.deepEqual(backupOf({ ...snapshot, tags }), stored);
  const odd = [{ tags: ["incomplete"] }, { tags: null }, { hostname: "laptop" }, { time: "soon" }, { id: "--all" }];
  for (const changes of [...odd, { tags: [...tags, "cluster-state"] }])
    assert.equal(backupOf({ ...snapshot, tags, ...changes }), undefined);
  assert.equal(backupOf({ ...snapshot, tags: ["volume=db", "node=\u001b[2J"] })?.node, "??2J");
  assert.ok(!tagsOf({ ...stored, stack: "a,volume=other" }).some((tag) => tag.includes(",")));
});

test("restic gets secrets only in its environment, and nothing else of the daemon's but proxies", () => {
  const environment = { https_proxy: "http://proxy:3128", AWS_PROFILE: "root", RESTIC_PASSWORD_COMMAND: "cat key" };
  const { args, env = {} } = resticProgram(S3, { args: ["prune"], access: "write" }, { ...HOST, environment });
  assert.deepEqual(args, ["prune"]);
  assert.deepEqual(
    Object.keys(environment).filter((name) => name in env),
    ["https_proxy"],
  );
  assert.equal(env["RESTIC_PASSWORD"], S3.password);
});

test("a restore can write only to its target and its scratch directory", () => {
  const mounts = [{ source: "/staged", target: "/restore/volume", writable: true }];
  const program = resticProgram({ ...S3, url: "/mnt/backups" }, { args: [], access: "extract", mounts }, HOST);
  assert.deepEqual(
    program.mounts.filter(({ writable }) => writable).map(({ source }) => source),
    [HOST.scratch, "/staged"],
  );
  assert.equal(program.network, false);
});

test("other backends, and S3 without credentials, are rejected", () => {
  checkRepository(S3);
  for (const url of ["rclone:x:y", "sftp:host:/dir", "relative/dir", "s3:https://s3.example.com", ""])
    assert.throws(() => checkRepository({ ...S3, url }), /expected s3:/);
  assert.throws(
    () => checkRepository({ ...S3, url: "s3:https://me:word@host/bucket" }),
    /repository s3:https:\/\/host/,
  );
  assert.throws(() => checkRepository({ ...S3, accessKeyId: "" }), /S3 needs an access key/);
  assert.throws(() => checkRepository({ ...S3, secretAccessKey: "" }), /S3 needs an access key/);
});

test("errors name the last cause, and hide secrets", () => {
  const retry = "Save(<lock/1>) returned error, retrying after 1s: dial tcp: i/o timeout\n";
  assert.ok(isRepositoryBusy(resticFailure(S3, { code: 1, stderr: `${retry}repository is already locked by PID 2` })));
  assert.match(
    stoppedFailure(S3, { why: "late", stderr: retry }).message,
    /cannot be reached.*\(dial tcp: i.o timeout\)/,
  );
  const stderr = `Fatal: odd ${S3.secretAccessKey}\nmain.run\n\t/src/main.go:1\n`;
  assert.match(resticFailure(S3, { code: 1, stderr }).message, /status 1: odd <secret>$/);
});

test("a restored volume takes only size options from the backup, and the larger size", () => {
  const labels = { [STACK_LABEL]: "shop", team: "a" };
  const saved = { name: "db", labels, options: { size: "2G", device: "/", o: "bind" }, allocatedBytes: 1 };
  const manifest = parseManifest(JSON.stringify(saved));
  assert.deepEqual(restoredVolume("db", manifest, { labels: { team: "b" }, options: { size: "1G", replicas: "2" } }), {
    name: "db",
    labels: { ...labels, team: "b" },
    options: { size: "2G", replicas: "2" },
  });
  const copy = restoredVolume("copy", manifest, { labels: {}, options: { size: "3G" } });
  assert.deepEqual(copy, { name: "copy", labels: { team: "a" }, options: { size: "3G" } });
  for (const text of [
    "",
    "null",
    ...[{ labels: { a: 1 } }, { allocatedBytes: -1 }].map((bad) => JSON.stringify({ ...saved, ...bad })),
  ])
    assert.throws(() => parseManifest(text), /volume.json is invalid/);
});

test("scratch directories are removed, and a large cache once no run uses it", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-workspace-"));
  t.after(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, "runs/7"), { recursive: true });
  const workspace = new Workspace(dir, 10);
  const index = join(dir, "cache/index");
  const fill = (bytes: number): Promise<void> => workspace.use(() => writeFile(index, Buffer.alloc(bytes)));
  await fill(10);
  assert.ok(existsSync(index));
  await workspace.use(async () => {
    await fill(11);
    assert.ok(existsSync(index));
  });
  assert.ok(!existsSync(index));
  assert.deepEqual(readdirSync(join(dir, "runs")), []);
});
