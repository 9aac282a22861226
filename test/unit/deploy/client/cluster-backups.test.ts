// Tests restoring and recovering a cluster as a script does it, against a scripted daemon.

import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { ListWebhooksResponse } from "../../../../proto/gen/alerts.ts";
import { InfoResponse, type RecoverRequest, RecoverResponse, type RestoreUpload } from "../../../../proto/gen/local.ts";
import { Cluster, Node } from "../../../../proto/gen/objects.ts";
import { RecoveredVolume_State as State, Recovery, RecoveryStatus } from "../../../../proto/gen/recovery.ts";
import { RestoreStatus } from "../../../../proto/gen/restore.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { scriptedConnection } from "../../../support/cli/scripted-connection.ts";

const SOURCE = { repository: { url: "/backups" }, passphrase: "hush" };
const agree = (): Promise<void> => Promise.resolve();

async function stage(t: TestContext) {
  const daemon = {
    isManager: false,
    held: true,
    volume: State.PENDING,
    uploads: [] as RestoreUpload[],
    recoveries: [] as RecoverRequest[],
    skipped: [] as string[],
  };
  const recovery = (): Recovery =>
    Recovery.create({ backupId: "b1", url: "/backups", volumes: [{ name: "data", state: daemon.volume }] });
  const status = (): RestoreStatus =>
    RestoreStatus.create({ held: daemon.held, differences: [{ taskId: "t1" }], unconfirmedUsers: ["ci"] });
  const cluster = await scriptedConnection(t, {
    local: {
      info: () => Promise.resolve(InfoResponse.create({ isManager: daemon.isManager })),
      loadBackupImages: () => Readable.from([{ name: "web:1", error: "" }]),
      async *restoreCluster(uploads) {
        daemon.uploads = await Array.fromAsync(uploads);
        yield { nodeId: "m", clusterId: "c1", addr: "10.0.0.1:2377", unlockKey: "KEY" };
      },
      recoverCluster: (request) => {
        daemon.recoveries.push(request);
        daemon.isManager = !request.dryRun;
        return Promise.resolve(RecoverResponse.create({ clusterId: "c1", recovery: recovery(), unlockKey: "KEY" }));
      },
    },
    control: {
      getCluster: () => Promise.resolve(Cluster.create({ rootCa: { joinTokenWorker: "TOKEN" } })),
      getNode: () => Promise.resolve(Node.create({ managerStatus: { addr: "10.0.0.1:2377" } })),
      getRestore: () => Promise.resolve(status()),
      applyRestore: () => {
        const before = status();
        daemon.held = false;
        return Promise.resolve(before);
      },
      getRecovery: () => Promise.resolve(RecoveryStatus.create({ recovery: recovery() })),
      resumeRecovery: ({ skip }) => {
        daemon.skipped.push(...skip);
        daemon.volume = State.RESTORED;
        return Promise.resolve(RecoveryStatus.create());
      },
      listBackupDestinations: () => Readable.from([{ destinations: [] }]),
      listFiles: () => Readable.from([{ files: [] }]),
      listWebhooks: () => Promise.resolve(ListWebhooksResponse.create()),
    },
  });
  const kinds: string[] = [];
  return { cluster, daemon, kinds, recording: { onProgress: ({ kind }: { kind: string }) => void kinds.push(kind) } };
}

test("restoreCluster sends a file or a stream with its header first, and holds until it is applied", async (t) => {
  const { cluster, daemon, kinds, recording } = await stage(t);
  using dir = mkdtempDisposableSync(join(tmpdir(), "tsswarm-backup-"));
  const [file, bytes] = [join(dir.path, "state"), Buffer.alloc(600_000, 7)];
  writeFileSync(file, bytes);
  const { status, unlockKey } = await cluster.restoreCluster({ file, advertiseAddr: "eth0" }, recording);
  assert.deepEqual([status.held, unlockKey], [true, "KEY"]);
  assert.deepEqual(kinds.splice(0), ["restored", "unlock-key", "warning", "held", "apply-needed"]);
  const [first, ...rest] = daemon.uploads;
  const header = { listenAddr: "", advertiseAddr: "eth0", passphrase: "", apply: false };
  assert.deepEqual(first?.part, { $case: "header", value: header });
  const chunks = rest.map(({ part }) => (part?.$case === "chunk" ? Buffer.from(part.value) : Buffer.alloc(0)));
  assert.ok(chunks.every((chunk) => chunk.byteLength <= 262_144));
  assert.ok(Buffer.concat(chunks).equals(bytes));
  await cluster.restoreCluster({ content: Readable.from([bytes]), advertiseAddr: "eth0" });
  assert.deepEqual(daemon.uploads, [first, ...rest], "a stream is sent in the same pieces");

  assert.equal((await cluster.clusterRestoreStatus({})).differences[0]?.taskId, "t1");
  await cluster.applyClusterRestore({}, recording);
  assert.deepEqual([kinds, daemon.held], [["warning", "applied"], false]);
});

test("a restore rejects an unreadable or ambiguous source before it sends anything", async (t) => {
  const { cluster, daemon } = await stage(t);
  const file = import.meta.filename;
  for (const request of [{}, { file, ...SOURCE }, { file, backupRef: "b1" }, { file: import.meta.dirname }])
    await assert.rejects(cluster.restoreCluster(request), { code: "InvalidArgument" });
  await assert.rejects(cluster.restoreCluster({ file: `${file}.none` }), { code: "NotFound" });
  assert.deepEqual(daemon.uploads, []);
  const stdin = Object.assign(Readable.from([]), { isTTY: true });
  assert.match((await runCommand(["system", "restore", "-"], { stdin })).err, /cannot read a backup from a terminal/);
});

test("recoverCluster creates no cluster unless its caller confirms the plan", async (t) => {
  const { cluster, daemon, kinds, recording } = await stage(t);
  await assert.rejects(cluster.recoverCluster(SOURCE), /needs the option confirm/);
  const confirm = (): Promise<void> => Promise.reject(new Error("declined"));
  await assert.rejects(cluster.recoverCluster({ ...SOURCE, confirm }, recording), /declined/);
  assert.deepEqual([kinds, daemon.isManager], [["reading-backups", "plan"], false]);
});

test("recoverCluster recovers the backup that was confirmed, and a second call continues", async (t) => {
  const { cluster, daemon, kinds, recording } = await stage(t);
  const result = await cluster.recoverCluster({ ...SOURCE, confirm: agree, detach: true }, recording);
  assert.deepEqual(result, { unlockKey: "KEY" });
  assert.equal(
    kinds.splice(0).join(" "),
    "reading-backups plan unlock-key image-loaded restoring-state state-restored warning join-tokens",
  );
  assert.deepEqual(
    daemon.recoveries.map(({ dryRun, source }) => [dryRun, source?.backupRef]),
    [
      [true, ""],
      [false, "b1"],
    ],
  );
  await assert.rejects(
    cluster.recoverCluster({ backupRef: "b2" }),
    /already manages a cluster recovered from backup b1/,
  );
  await cluster.recoverCluster({ skip: ["logs"] }, recording);
  assert.deepEqual([kinds, daemon.skipped], [["resumed", "warning", "join-tokens", "recovery"], ["logs"]]);
});

test("recoverCluster fails if a volume is not recovered, and says when it leaves the recovery running", async (t) => {
  for (const outcome of ["fails", "stalls"]) {
    const { cluster, daemon, kinds, recording } = await stage(t);
    if (outcome === "fails") daemon.volume = State.FAILED;
    const recovering = cluster.recoverCluster({ ...SOURCE, confirm: agree, timeoutMs: 0 }, recording);
    await assert.rejects(recovering, outcome === "fails" ? /not recovered, and their tasks wait: data/ : /no progress/);
    assert.equal(kinds.at(-1), outcome === "fails" ? "recovery" : "detached");
  }
});
