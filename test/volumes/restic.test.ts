// The restic wrapper with real restic, on directories and on rclone's S3 server.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { createSnapshot } from "../../agent/volume/restic/snapshots.ts";
import { BackupRepository } from "../../proto/gen/backup-specs.ts";
import { isRepositoryBusy } from "../../proto/model/volume/repository.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { serveS3 } from "./support/rclone.ts";
import { PASSPHRASE, resticRig, writeLock } from "./support/restic.ts";

async function s3(t: TestContext, dir: string, flags: readonly string[] = []): Promise<BackupRepository> {
  const { accessKeyId, bucket, endpoint, secretAccessKey, stop } = await serveS3({ dir: join(dir, "s3"), flags });
  t.after(stop);
  return BackupRepository.create({ url: `s3:${endpoint}/${bucket}/prod`, accessKeyId, secretAccessKey });
}

test("a directory gets a repository and a key for the nodes, which can be replaced and removed", async (t) => {
  const { location, plain, repositories } = resticRig(t);
  const { signal } = t;
  const keys = async (): Promise<number> => (JSON.parse(await plain("key", "list", "--json")) as unknown[]).length;
  const repository = await repositories.connect(location, PASSPHRASE, signal);
  assert.equal(repository.repositoryId, (JSON.parse(await plain("cat", "config")) as { id: string }).id);
  assert.deepEqual(await repositories.connect(repository, PASSPHRASE, signal), repository);
  assert.equal(await keys(), 2);
  await assert.rejects(repositories.connect(location, "another", signal), /the passphrase is wrong/);
  const other = { ...repository, repositoryId: "0".repeat(64) };
  await assert.rejects(repositories.connect(other, PASSPHRASE, signal), /not the repository that/);
  await repositories.removeKey(repository, PASSPHRASE, signal);
  await repositories.removeKey(repository, PASSPHRASE, signal);
  assert.equal(await keys(), 1);
  await assert.rejects(repositories.list(repository, undefined, signal), /the cluster's key does not open it/);
  const renewed = await repositories.connect(repository, PASSPHRASE, signal);
  assert.equal(renewed.series, repository.series);
  assert.deepEqual((await repositories.list(renewed, undefined, signal)).backups, []);
});

test("no repository is created over files, in a missing directory, or in place of a known one", async (t) => {
  const { dir, location, repositories } = resticRig(t);
  const connect = (changes: Partial<BackupRepository>): Promise<unknown> =>
    repositories.connect({ ...location, ...changes }, PASSPHRASE, t.signal);
  await assert.rejects(connect({ repositoryId: "0".repeat(64) }), /there is no repository.*mounted/);
  await assert.rejects(connect({ url: join(dir, "absent") }), /the directory does not exist/);
  writeFileSync(join(location.url, "notes"), "mine");
  await assert.rejects(connect({}), /has files but no restic repository/);
  assert.deepEqual(readdirSync(location.url), ["notes"]);
  assert.ok(!existsSync(join(dir, "absent")));
});

test("S3 errors name their cause, with or without a region, and create nothing", async (t) => {
  const { dir, repositories } = resticRig(t);
  const location = await s3(t, dir);
  for (const region of ["", "eu-west-1"]) {
    const connect = (changes: Partial<BackupRepository>): Promise<unknown> =>
      repositories.connect({ ...location, region, ...changes }, PASSPHRASE, t.signal);
    await assert.rejects(connect({ secretAccessKey: "not-the-secret" }), /denied access/);
    await assert.rejects(connect({ accessKeyId: "not-the-key" }), /denied access/);
    await assert.rejects(connect({ url: location.url.replace("/backups/", "/typo/") }), /bucket does not exist/);
  }
  assert.deepEqual(readdirSync(join(dir, "s3"), { recursive: true }), ["backups"]);
});

test("a server that is silent or gone fails the call", async (t) => {
  const { repositories } = resticRig(t, { limits: { stallMs: 2_000, progressBytes: 2 ** 15 } });
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket.on("error", () => undefined))).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `s3:http://127.0.0.1:${(server.address() as AddressInfo).port}/backups`;
  const location = BackupRepository.create({ url, accessKeyId: "some-key", secretAccessKey: "some-secret" });
  try {
    await assert.rejects(
      repositories.connect(location, PASSPHRASE, t.signal),
      /made no progress for 2s; check that the storage/,
    );
    await assert.rejects(
      repositories.prune({ ...location, password: "x" }, "routine", t.signal),
      /made no progress for 2s/,
    );
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
  await assert.rejects(
    repositories.connect(location, PASSPHRASE, t.signal),
    /cannot be reached|check that the storage/,
  );
});

test("the cluster's state goes to a TLS server and back once its CA is given", async (t) => {
  const { dir, repositories } = resticRig(t);
  const [cert, key] = [join(dir, "cert.pem"), join(dir, "key.pem")];
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3".split(" ");
  execFileSync("openssl", [...request, "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert], {
    stdio: "ignore",
  });
  const location = await s3(t, dir, ["--cert", cert, "--key", key]);
  await assert.rejects(repositories.connect(location, PASSPHRASE, t.signal), /certificate is not trusted/);
  const trusting = { ...location, caPem: readFileSync(cert, "utf8") };
  const repository = await repositories.connect(trusting, PASSPHRASE, t.signal);
  const bytes = Buffer.from(Array.from({ length: 700_000 }, (_, index) => (index * index) % 251));
  const chunks = Readable.from([bytes.subarray(0, 9), bytes.subarray(9)]);
  const { id } = await repositories.storeState(repository, { clusterId: "c1", node: "m1", chunks }, t.signal);
  const { backups } = await repositories.list(repository, "", t.signal);
  assert.partialDeepStrictEqual(backups, [{ id, kind: "cluster", clusterId: "c1", node: "m1", sizeBytes: 700_000 }]);
  assert.deepEqual(Buffer.concat(await Array.fromAsync(repositories.fetchState(repository, id, t.signal))), bytes);
  await assert.rejects(Array.fromAsync(repositories.fetchState(repository, "0123abcd", t.signal)), /no backup/);
  assert.deepEqual(readdirSync(join(dir, "restic/runs")), []);
});

test("forgetting and pruning leave the other backups intact", async (t) => {
  const { location, plain, repositories, restic } = resticRig(t);
  const repository = await repositories.connect(location, PASSPHRASE, t.signal);
  const add = (volume: string, entries: number, series = repository.series, stack = ""): Promise<string> => {
    const description = { volume, entries, series, stack, node: "", clusterId: "", sizeBytes: 1, capacityBytes: 0 };
    return createSnapshot({ restic, repository }, { description, files: { file: volume } }, t.signal);
  };
  const [first, kept, last] = [await add("db", 1), [await add("db", 1), await add("db2", 1)], await add("db", 0)];
  await repositories.forget(repository, [first, last], t.signal);
  await repositories.prune(repository, "routine", t.signal);
  const { backups } = await repositories.list(repository, undefined, t.signal);
  assert.deepEqual(backups.map(({ id }) => id).toReversed(), kept);
  assert.match(await plain("check"), /no errors were found/);
});

test("a live lock of the host's own restic is respected, and a lock that has expired is removed", async (t) => {
  const { location, plain, plainEnv, repositories } = resticRig(t);
  const repository = await repositories.connect(location, PASSPHRASE, t.signal);
  const locks = (): string[] => readdirSync(join(location.url, "locks"));
  const holder = spawn("restic", ["backup", "--stdin"], { env: plainEnv, stdio: ["pipe", "ignore", "ignore"] });
  t.after(() => holder.kill("SIGKILL"));
  const lock = await eventually(
    () => locks().find((name) => /^[0-9a-f]{64}$/.test(name)),
    () => "restic locks the repository",
  );
  await assert.rejects(repositories.prune(repository, "routine", t.signal), isRepositoryBusy);
  assert.deepEqual(locks(), [lock]);
  await repositories.list(repository, undefined, t.signal);
  holder.kill("SIGKILL");
  await once(holder, "exit");
  rmSync(join(location.url, "locks", lock));
  writeLock(location.url, await plain("cat", "masterkey"), Date.now() - 31 * 60_000);
  await repositories.prune(repository, "routine", t.signal);
  assert.deepEqual(locks(), []);
});
