// Tests `tsswarm system restore` after the restore itself: listing differences, applying, and conflicting flags.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { ListBackupsResponse } from "../../../../../proto/gen/backup-control.ts";
import { VersionResponse, type RepositoryRequest } from "../../../../../proto/gen/local.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { RestoreStatus } from "../../../../../proto/gen/restore.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

const HELD: RestoreStatus = {
  ...RestoreStatus.create({ held: true }),
  differences: [{ taskId: "t1", name: "db.1", node: "w1", state: "running", reason: "differs in image" }],
  downNodes: ["m1"],
  unknownNodes: ["w9"],
  servicesWithoutSecrets: [{ service: "db", secrets: ["password"] }],
};

function restoredControl(encryptDataPath: boolean) {
  return {
    getCluster: () => Promise.resolve(Cluster.create({ spec: { encryptDataPath } })),
    getRestore: () => Promise.resolve(RestoreStatus.create()),
    listBackupDestinations: () => Readable.from([{ destinations: [] }]),
    listFiles: () => Readable.from([{ files: [] }]),
    getSso: () => Promise.resolve({ spec: undefined, hasClientSecret: false }),
    listWebhooks: () => Promise.resolve({ webhooks: [] }),
  };
}

test("--status lists tasks and nodes, warns of lost secrets, and names the command that applies", async () => {
  const control = { getRestore: () => Promise.resolve(HELD) };
  const { code, err, out } = await runCommand(["system", "restore", "--status"], { control });
  assert.equal(code, 0);
  assert.match(out, /^t1 +db\.1 +w1 +running +differs in image$/m);
  assert.match(out, /have not reported their tasks: m1 \(down\)/);
  assert.match(out, /joined after the backup and cannot connect: w9/);
  assert.match(out, /run 'tsswarm system restore --apply'\.\n$/);
  assert.match(err, /service db .* will not come back until 'tsswarm secret set' fills password/);
});

test("--status names the routers that routes wait for, and the routes that are open or closed", async () => {
  const status = RestoreStatus.create({
    awaitedRouters: ["w1"],
    openRoutes: ["a.test"],
    closedRoutes: ["b.test: closed"],
  });
  const control = { getRestore: () => Promise.resolve(status) };
  const { err, out } = await runCommand(["system", "restore", "--status"], { control });
  assert.match(out, /No route is served yet.*: w1\. .*node rm --force/);
  assert.match(err, /open to everybody: a\.test\.\nWARNING: route b\.test: closed/);
});

test("closed routes are named after the hold, and a restore without one waits for the routers' reports", async () => {
  const closed = RestoreStatus.create({ closedRoutes: ["b.test: closed"] });
  const waiting = RestoreStatus.create({ awaitedRouters: ["w1"], awaitedNodes: ["w1"] });
  const local = {
    version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
    restoreCluster: () => Readable.from([{ addr: "10.0.0.1:2377", nodeId: "m" }]),
  };
  for (const flags of [["--status"], ["--apply"], ["--apply", "-"]]) {
    const answers = flags.includes("-") ? [waiting, waiting] : [];
    const getRestore = () => Promise.resolve(answers.shift() ?? closed);
    const control = { ...restoredControl(true), getRestore, applyRestore: getRestore };
    const { err } = await runCommand(["system", "restore", ...flags], { control, local });
    assert.match(err, /route b\.test: closed/, flags.join(" "));
  }
});

test("--apply returns when the hold has ended, and succeeds when there is none", async () => {
  const answers = [HELD, { ...HELD, applying: true }];
  const next = (): Promise<RestoreStatus> => Promise.resolve(answers.shift() ?? RestoreStatus.create());
  const apply = (): ReturnType<typeof runCommand> =>
    runCommand(["system", "restore", "--apply"], { control: { applyRestore: next, getRestore: next } });
  const { err, out } = await apply();
  assert.match(out, /^The backup is applied: no reported task/);
  assert.match(err, /tasks may still run on nodes that have not reported: m1, w9\./);
  assert.deepEqual(await apply(), { out: "No restore is waiting to be applied.\n", err: "", code: 0 });
});

test("warns if no node has turned --encrypt-data-path on yet", async () => {
  const warnings = async (flags: string[], { encryptDataPath = false }): Promise<string> => {
    const local = {
      version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
      restoreCluster: () => Readable.from([{ addr: "10.0.0.1:2377", nodeId: "m" }]),
    };
    const control = restoredControl(encryptDataPath);
    const { code, err } = await runCommand(["system", "restore", ...flags, "-"], { control, local });
    assert.equal(code, 0, err);
    return err;
  };
  assert.match(await warnings(["--apply"], {}), /--encrypt-data-path is off.* are lost, run 'tsswarm swarm update/);
  assert.equal(await warnings(["--apply"], { encryptDataPath: true }), "");
  assert.equal(await warnings([], {}), "");
});

test("rejects conflicting flags before any request", async () => {
  const cases = [
    [[], /specify the backup with --from or as a file/],
    [["--status", "--apply"], /--status only lists/],
    [["--status", "nightly.backup"], /--status only lists/],
    [["--apply", "--passphrase-file", "phrase"], /need a backup file/],
    [["--from", "/mnt/backups", "nightly.backup"], /--from cannot be combined/],
    [["--from", "/mnt/backups", "--list", "--apply"], /--list only lists/],
    [["--from", "/mnt/backups"], /needs the repository's passphrase/],
    [["--backup", "4f2a91c0", "nightly.backup"], /need --from/],
  ] as const;
  for (const [words, message] of cases) {
    const { code, err } = await runCommand(["system", "restore", ...words]);
    assert.equal(code, 1);
    assert.match(err, message);
  }
});

test("--list takes credentials from restic's variables, and prints what the repository holds", async () => {
  const requests: RepositoryRequest[] = [];
  const backups = [
    { id: "4f2a91c0aa", clusterId: "c1", node: "m1", sizeBytes: 2_000 },
    { id: "77b0c3d2bb", clusterId: "c1", node: "w1", volume: "db", isEmpty: true },
  ];
  const listRepository = (request: RepositoryRequest): AsyncIterable<ListBackupsResponse> => {
    requests.push(request);
    return Readable.from([ListBackupsResponse.create({ backups })]);
  };
  const env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "key", AWS_REGION: "eu-west-1", RESTIC_PASSWORD: "pw" };
  const words = ["system", "restore", "--from", "s3://bucket/prod", "--list"];
  const { out } = await runCommand(words, { env, local: { listRepository } });
  const url = "s3:https://s3.eu-west-1.amazonaws.com/bucket/prod";
  assert.partialDeepStrictEqual(requests, [
    { passphrase: "pw", repository: { url, accessKeyId: "id", secretAccessKey: "key", region: "eu-west-1" } },
  ]);
  assert.match(out, /^4f2a91c0 +1970-01-01T00:00:00Z +\(cluster state\) +2kB +m1 +c1\n77b0c3d2 .* db +empty +w1/m);
});
