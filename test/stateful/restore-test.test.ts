// A restore test with pg_amcheck, on the backups of a running PostgreSQL server.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "./support/postgres-image.ts";

const lab = await openTestLab({ name: "pgtest", managers: 1, workers: 0 });

const CHECK = 'rm -f "$PGDATA/postmaster.pid" && pg_ctl start && pg_amcheck --all --install-missing';
const TEST = [
  "volume",
  "restore",
  "data",
  "--test",
  "--",
  "su",
  "postgres",
  "-c",
  `PATH=/usr/lib/postgresql/15/bin:/bin; ${CHECK}`,
];

const sql = async (text: string): Promise<string> =>
  (await lab.run("exec", "db.1", "psql", "-U", "postgres", "-Atc", text)).trim();

test("pg_amcheck passes on a good backup, and finds a damaged page that restic cannot know about", async () => {
  const { scratch } = lab;
  mkdirSync(`${scratch}/disk`);
  writeFileSync(`${scratch}/passphrase`, "correct horse battery staple");
  writeFileSync(`${scratch}/postgres.tar`, postgresArchive(["pg_ctl", "pg_amcheck", "psql"]));
  await lab.run(
    "import",
    ...IMAGE_CHANGES.flatMap((change) => ["--change", change]),
    `${scratch}/postgres.tar`,
    "tsswarm/postgres:1",
  );
  const health = ["--health-cmd", "pg_isready -U postgres", "--health-interval", "1s", "--health-start-period", "2m"];
  await Promise.all([
    lab.run("volume", "destination", "add", "disk", `${scratch}/disk`, "--passphrase-file", `${scratch}/passphrase`),
    lab.run(
      "service",
      "create",
      "--name",
      "db",
      ...health,
      "--mount",
      `source=data,target=${DATA_DIR}`,
      "tsswarm/postgres:1",
    ),
  ]);
  await sql("INSERT INTO ledger SELECT n, 'row' FROM generate_series(1, 5000) n");
  await lab.run("volume", "backup", "data");
  assert.match(await lab.run(...TEST), /passed/);
  assert.equal(await sql("SELECT count(*) FROM pg_extension WHERE extname = 'amcheck'"), "0");

  await sql("VACUUM FREEZE ANALYZE ledger");
  await sql("CHECKPOINT");
  const table = `${DATA_DIR}/${await sql("SELECT pg_relation_filepath('ledger')")}`;
  await lab.run("exec", "db.1", "sh", "-c", `echo damage | dd of=${table} bs=1 seek=5000 conv=notrunc`);
  await lab.run("volume", "backup", "data");
  const { code, stderr } = await lab.tsswarm("m1", TEST);
  assert.match(stderr, /the command exited with code 2: .*invalid page in block 0/);
  assert.equal(code, 1);
});
