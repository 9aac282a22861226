// SFTP repositories with real restic, ssh and sshd.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { digestHex, sha256, sha256Of } from "../../agent/image/image-config.ts";
import { BackupRepository, type SshKeys } from "../../proto/gen/backup-specs.ts";
import { PASSPHRASE, type ResticRig, resticRig } from "./support/restic.ts";
import { type SftpServer, createKey, serveSftp } from "./support/sftp.ts";

type Connect = (path: string, keys?: Partial<SshKeys>) => Promise<BackupRepository>;

async function open(t: TestContext): Promise<ResticRig & { sftp: SftpServer; connect: Connect }> {
  const rig = resticRig(t);
  const sftp = await serveSftp({ dir: `${rig.dir}/ssh` });
  t.after(sftp.stop);
  const connect: Connect = (path, keys) => {
    const ssh = { privateKey: readFileSync(sftp.keyFile, "utf8"), hostKey: sftp.hostKey, ...keys };
    return rig.repositories.connect(
      BackupRepository.create({ url: `${sftp.server}/${path}`, ssh }),
      PASSPHRASE,
      t.signal,
    );
  };
  return { ...rig, sftp, connect };
}

test("states are stored with their images, once, and read back", async (t) => {
  const { connect, dir, location, plain, repositories } = await open(t);
  const repository = await connect(location.url);
  const layer = randomBytes(8 * 2 ** 20);
  const [digest, imagesDir] = [sha256(layer), `${dir}/images`];
  mkdirSync(imagesDir);
  writeFileSync(`${imagesDir}/${digestHex(digest)}`, layer);
  const store = (text: string): Promise<{ id: string }> =>
    repositories.storeState(
      repository,
      { clusterId: "c1", node: "m1", imagesDir, chunks: Readable.from([Buffer.from(text)]) },
      t.signal,
    );
  await store("first");
  const { id: backupId } = await store("second");
  const stats = JSON.parse(await plain("stats", "--json", "--mode", "raw-data")) as { total_size: number };
  assert.equal(Math.round(stats.total_size / layer.length), 1);
  assert.equal(await plain("dump", "--quiet", backupId, "/cluster.backup"), "second");
  const read = (wanted: string): AsyncIterable<Uint8Array> =>
    repositories.fetchBlob(repository, { backupId, digest: wanted }, t.signal);
  assert.equal(await sha256Of(read(digest)), digest);
  await assert.rejects(sha256Of(read(sha256("other"))), /not found/);
  const abandoned = read(digest)[Symbol.asyncIterator]();
  await abandoned.next();
  await abandoned.return?.();
  assert.deepEqual(readdirSync(`${dir}/restic/runs`), [], "restic has exited, and the private key is gone");
});

test("any one of the server's keys can be pinned, and a relative directory is created", async (t) => {
  const { connect, dir, sftp } = await open(t);
  await connect("./new/prod", { hostKey: `# comment\n[nas]:23 ${sftp.ecdsaHostKey}` });
  assert.ok(existsSync(`${dir}/ssh/new/prod/config`));
});

test("wrong keys and a stopped server are explained, and nothing is written", async (t) => {
  const { connect, dir, location, sftp } = await open(t);
  const key = (name: string): Partial<SshKeys> => ({ privateKey: readFileSync(`${dir}/${name}`, "utf8") });
  for (const type of ["ed25519", "rsa"])
    await assert.rejects(
      connect(location.url, { hostKey: createKey(`${dir}/${type}`, { type }) }),
      /host key is not the pinned one/,
    );
  await assert.rejects(connect(location.url, key("rsa")), /rejected the SSH key/);
  createKey(`${dir}/locked`, { passphrase: "secret" });
  await assert.rejects(connect(location.url, key("locked")), /private key without a passphrase/);
  await sftp.stop();
  await assert.rejects(connect(location.url), /SFTP server cannot be reached.*refused/);
  assert.deepEqual(readdirSync(location.url), []);
});
