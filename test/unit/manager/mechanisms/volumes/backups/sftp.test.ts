// SFTP destinations: what the commands accept, where the private key goes, and older releases.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { resticFailure } from "../../../../../../agent/volume/restic/failure.ts";
import { createControl } from "../../../../../../manager/control/create-control.ts";
import { BackupRepository } from "../../../../../../proto/gen/backup-specs.ts";
import { VersionResponse } from "../../../../../../proto/gen/local.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL, clientOf } from "../../../../../support/clusters/network-control.ts";
import { type CommandOutcome, runCommand } from "../../../../../support/cli/run-command.ts";

const KEY = ["BEGIN", "END"].map((edge) => `-----${edge} PRIVATE KEY-----`).join("\nprivatepart\n");
const HOST_KEY = `ssh-ed25519 AAAA${"b".repeat(64)}`;
const KEYS = ["--ssh-key-file", "-", "--host-key", HOST_KEY];
const NAS = "sftp://me@nas.test/srv";

function update(
  cluster: BackupCluster,
  words: readonly string[],
  { key = KEY, version = VERSION } = {},
): Promise<CommandOutcome> {
  return runCommand(["volume", "destination", "update", "disk", ...words], {
    control: clientOf(createControl(cluster.deps)),
    local: { version: () => Promise.resolve(VersionResponse.create({ version })) },
    stdin: Readable.from([Buffer.from(key)]),
  });
}

const stored = (cluster: BackupCluster): BackupRepository =>
  cluster.view.backupDestinations.byName("disk")[0]?.repository ?? assert.fail();

test("a location is stored in restic's form, which means the same when it is typed", async (t) => {
  const cluster = await BackupCluster.open(t);
  for (const [typed, url] of [
    [`${NAS}/`, "sftp://me@nas.test//srv"],
    ["sftp://me@[::1]:23/./prod/", "sftp://me@[::1]:23/./prod"],
  ] as const)
    for (const location of [typed, url]) {
      assert.equal((await update(cluster, [location, ...KEYS])).code, 0);
      assert.equal(stored(cluster).url, url);
    }
});

test("anything but plain names and keys is rejected before the server is contacted", async (t) => {
  const cluster = await BackupCluster.open(t);
  const servers = [
    "nas.test",
    "-v@nas.test",
    "me@-v",
    "me:hush@nas.test",
    "me@nas.test\nPort 1",
    "me@%h",
    "me@nas.test:0",
  ];
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    ...servers.map((server) => [[`sftp://${server}/srv`, ...KEYS], /location/] as const),
    [["sftp://me@nas.test/", ...KEYS], /invalid location/],
    [[NAS], /use --ssh-key-file/],
    [[NAS, "--ssh-key-file", "-"], /use --host-key/],
    [[NAS, ...KEYS, "--host-key", "SHA256:hush"], /invalid --host-key/],
    [[NAS, ...KEYS, "--host-key", `@cert-authority ${HOST_KEY}`], /invalid --host-key/],
    [[NAS, ...KEYS, "--region", "eu"], /takes no access key/],
    [["--host-key", ""], /must not be empty/],
    [KEYS, /need a location of the form sftp/],
  ];
  for (const [words, message] of cases) {
    const { err } = await update(cluster, words);
    assert.match(err, message);
    assert.doesNotMatch(err, /hush|privatepart/);
  }
  assert.match((await update(cluster, [NAS, ...KEYS], { key: HOST_KEY })).err, /must be a private key/);
  assert.deepEqual(cluster.calls, ["connect /backups"]);
});

test("the private key is kept by an update, and is in no response", async (t) => {
  const cluster = await BackupCluster.open(t);
  await update(cluster, [NAS, ...KEYS]);
  await update(cluster, ["--host-key", `${HOST_KEY}c`]);
  assert.deepEqual(stored(cluster).ssh, { privateKey: KEY, hostKey: `${HOST_KEY}c` });
  const listed = JSON.stringify(await Array.fromAsync(createControl(cluster.deps).listBackupDestinations({}, LOCAL)));
  assert.deepEqual([listed.includes(HOST_KEY), listed.includes("privatepart")], [true, false]);
  await update(cluster, ["/mnt/nas"]);
  assert.equal(stored(cluster).ssh, undefined);
});

test("a missing ssh is named", async (t) => {
  const cluster = await BackupCluster.open(t);
  await update(cluster, [NAS, ...KEYS]);
  const stderr = "subprocess sh: /scratch/connect: 1: ssh: not found\nFatal: unable to open repository";
  assert.match(resticFailure(stored(cluster), { code: 1, stderr }).message, /apt install openssh-client/);
});
