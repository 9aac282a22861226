// `service run --at` on real snapshots and backups, with PostgreSQL and without a health check.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "../stateful/support/postgres-image.ts";

const lab = await openTestLab({ name: "runat", managers: 1, workers: 0 });
const IMAGE = "tsswarm/postgres:1";
const volumes = join(labNodePaths(lab.lab.name, "m1").stateDir, "volumes");

const runAt = (words: readonly string[], input?: string) =>
  lab.tsswarm("m1", ["service", "run", "--at", "0s", ...words], { input });
const sql = async (text: string): Promise<string> =>
  (await lab.run("exec", "db.1", "psql", "-U", "postgres", "-Atc", text)).trim();

function untilCopiesDeleted(): Promise<unknown> {
  const left = (): string[] => readdirSync(`${volumes}/data/pool/tmp`);
  return eventually(
    () => left().length === 0 || undefined,
    () => left().join(),
  );
}

/** Resolves once the command runs in the copy. */
async function startSleeping() {
  const started = Promise.withResolvers<{ kill: (signal: "SIGKILL") => unknown }>();
  const ran = lab.tsswarm("m1", ["service", "run", "--at", "0s", "db", "sh", "-c", "echo started; exec sleep 600"], {
    onSpawn: (child) => child.stdout?.once("data", () => started.resolve(child)),
  });
  return { ran, client: await Promise.race([started.promise, ran.then(({ stderr }) => assert.fail(stderr))]) };
}

before(async () => {
  const { scratch } = lab;
  writeFileSync(`${scratch}/postgres.tar`, postgresArchive(["psql", "pg_dump"]));
  const changes = IMAGE_CHANGES.flatMap((change) => ["--change", change]);
  await lab.run("import", ...changes, `${scratch}/postgres.tar`, IMAGE);
  await lab.run("service", "create", "--name", "db", "--mount", `source=data,target=${DATA_DIR}`, IMAGE);
  await eventually(() => sql("SELECT 1").catch(() => undefined));
  await sql("INSERT INTO ledger SELECT n, 'row' FROM generate_series(1, 5000) n");
});

test("a plain volume offers its backups", async () => {
  const none = await runAt(["db", "psql"]);
  assert.equal(none.code, 125);
  assert.match(none.stderr, /volume data has no backup from/);
  const { scratch } = lab;
  mkdirSync(`${scratch}/disk`);
  writeFileSync(`${scratch}/passphrase`, "correct horse battery staple");
  await lab.run(
    "volume",
    "destination",
    "add",
    "disk",
    `${scratch}/disk`,
    "--passphrase-file",
    `${scratch}/passphrase`,
  );
  await lab.run("volume", "backup", "data");
  await sql("INSERT INTO ledger VALUES (0, 'after the backup')");
  const { code, stderr, stdout } = await runAt(["db", "psql", "-Atc", "SELECT count(*) FROM ledger"]);
  assert.deepEqual([code, stdout], [0, "5000\n"], stderr);
  assert.match(stderr, /copy of volume data as of .* \(backup [0-9a-f]+\)/);
  await eventually(() => readdirSync(`${volumes}/.staged`).length === 0 || undefined);
});

test("after a conversion, deleted rows are read from a snapshot, and writes do not reach the volume", async () => {
  assert.match(await lab.run("status"), /all right[^]*To keep snapshots: tsswarm volume convert data\n/);
  await lab.run("volume", "convert", "--size", "512M", "data");
  assert.doesNotMatch(await lab.run("status"), /convert/);
  await eventually(async () => /\(snapshot/.test((await runAt(["db", "true"])).stderr) || undefined);
  const at = new Date().toISOString();
  await sql("DELETE FROM ledger WHERE id > 10");

  const dump = await lab.tsswarm("m1", ["service", "run", "--at", at, "db", "pg_dump", "-t", "ledger"]);
  assert.equal(dump.code, 0, dump.stderr);
  assert.match(dump.stdout, /^--\n-- PostgreSQL database dump[^]*\n5000\trow\n/);

  const dropped = await runAt(["db", "psql", "-v", "ON_ERROR_STOP=1"], "DROP TABLE ledger; SELECT nothing;");
  assert.deepEqual([dropped.code, dropped.stdout], [3, "DROP TABLE\n"], dropped.stderr);
  assert.equal(await sql("SELECT count(*) FROM ledger"), "11");
  await untilCopiesDeleted();
});

test("the copy has only loopback unless asked, and can run programs", async () => {
  const script = `cp /bin/busybox ${DATA_DIR}/ls && ${DATA_DIR}/ls /sys/class/net`;
  assert.equal((await runAt(["--entrypoint", "sh", "db", "-c", script])).stdout, "lo\n");
  assert.match((await runAt(["--with-networks", "db", "ls", "/sys/class/net"])).stdout, /eth0/);
  assert.equal((await runAt(["db", "no-such-program"])).code, 127);
});

test("a service that exits fails the run with its output", async () => {
  const { code, stderr } = await runAt(["db", "sh", "-c", "kill -QUIT 1; sleep 60"]);
  assert.equal(code, 125);
  assert.match(stderr, /the service exited with code \d+\n[^]*received immediate shutdown request/);
});

test("the run ends before its writes fill the volume", async () => {
  const { code, stderr } = await runAt(["db", "dd", "if=/dev/zero", `of=${DATA_DIR}/junk`, "bs=1M"]);
  assert.match(stderr, /volume data is running out of space/);
  assert.doesNotMatch(stderr, /No space left/);
  assert.equal(code, 125);
  await untilCopiesDeleted();
  await sql("INSERT INTO ledger SELECT n, 'row' FROM generate_series(100, 5000) n");
});

test("the copy is deleted when the client or the daemon dies", async () => {
  const first = await startSleeping();
  first.client.kill("SIGKILL");
  await first.ran;
  await untilCopiesDeleted();

  const { ran } = await startSleeping();
  await lab.kill("m1");
  await lab.start("m1");
  const { code, stderr } = await ran;
  assert.equal(code, 125);
  assert.match(stderr, /daemon restarted and deleted the copy/);
  await untilCopiesDeleted();
  assert.doesNotMatch(readFileSync("/proc/self/mounts", "utf8"), /pool\/tmp/);
  assert.equal(await sql("SELECT count(*) FROM ledger"), "4912");
});
