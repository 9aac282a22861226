// PostgreSQL under pgbench's load gets its data back after a bad migration, a removal and a deletion, and serves a
// scrubbed preview. The steps that need a snapshot of the minute come last, so that nothing waits for it.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Project } from "../compose/support/project.ts";
import { splitCode } from "../support/docs/documents.ts";
import { ROOT } from "../support/source-tree.ts";
import { SUMS, consistentCount } from "./support/pgbench.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "./support/postgres-image.ts";

const lab = await openTestLab({ name: "undo", workers: 1 });
const IMAGE = "tsswarm/postgres:1";
const PROGRAMS = ["psql", "pg_dump", "pg_amcheck", "pgbench", "pg_ctl", "vacuumdb", "pg_resetwal"];
const PRIVATE = "@private.example";
const USERS = "SELECT count(*), min(email) FROM users";
const ALL_USERS = `1000|user1000${PRIVATE}`;

/** The scrub that the guide recommends, indented as a key of a service. */
const SCRUB = splitCode(readFileSync(`${ROOT}docs/guide/previews.md`, "utf8"))
  .blocks.map((block) => /^ {4}x-tsswarm:\n {6}scrub:\n(?: {8}.*\n)+/m.exec(block)?.[0])
  .find((text) => text !== undefined);

const CREATE = `psql -c 'TABLE users LIMIT 0' || { pgbench --initialize --quiet && psql -c "CREATE TABLE users
  (id integer PRIMARY KEY, email text UNIQUE); INSERT INTO users SELECT n, 'user' || n || '${PRIVATE}'
  FROM generate_series(1, 1000) n"; }`;

function release(version: number, migration: string): Readonly<Record<string, string>> {
  const client = `image: ${IMAGE}
    environment: { PGHOST: db, PGUSER: postgres, VERSION: "${version}" }
    tmpfs: [${DATA_DIR}]
    stop_grace_period: 0s`;
  const deploy = "deploy: { update_config: { monitor: 1s }, rollback_config: { monitor: 1s } }";
  const text = `services:
  db:
    image: ${IMAGE}
    command: [-c, max_wal_size=64MB]
    environment: { PGUSER: postgres }
    volumes: ["data:${DATA_DIR}"]
    healthcheck: { test: pg_isready -h 127.0.0.1, start_period: 2m, start_interval: 300ms }
    ${deploy}
${SCRUB}
  migrate:
    ${client}
    entrypoint: [sh, -c, ${JSON.stringify(migration.replaceAll("\n", ""))}]
    depends_on: { db: { condition: service_healthy } }
    deploy: { mode: replicated-job, restart_policy: { condition: none } }
  app:
    ${client}
    entrypoint: [sh, -c, "while :; do pgbench --no-vacuum --client=2 --rate=100 --time=3600; sleep 0.5; done"]
    depends_on: { migrate: { condition: service_completed_successfully } }
    ${deploy}
volumes:
  data: { driver_opts: { size: 1G } }`;
  return { "compose.yml": text };
}

const project = new Project(lab, "shop", release(1, CREATE));

async function sql(text: string, stack = "shop"): Promise<string> {
  return (await lab.run("exec", `${stack}_db`, "psql", "-Atc", text)).trim();
}

/** Fails unless the database is intact, and the load goes on. */
async function checkDatabase(stack = "shop"): Promise<void> {
  const count = consistentCount(await sql(SUMS, stack));
  await lab.run("exec", `${stack}_db`, "pg_amcheck", "--install-missing", "--heapallindexed", "--parent-check");
  await eventually(async () => consistentCount(await sql(SUMS, stack)) > count || undefined);
}

writeFileSync(`${lab.scratch}/postgres.tar`, postgresArchive(PROGRAMS));
await lab.run("import", ...IMAGE_CHANGES.flatMap((text) => ["--change", text]), `${lab.scratch}/postgres.tar`, IMAGE);
await project.run("up");
await checkDatabase();
let repairedAtMs = Infinity;

test("rollback --with-data undoes a migration that broke the schema", async () => {
  project.write(release(2, "psql -c 'ALTER TABLE users DROP email; DROP TABLE pgbench_tellers'"));
  await project.run("up");
  await assert.rejects(sql(USERS), /column "email" does not exist/);
  const refused = await project.tsswarm(["rollback", "--with-data"]);
  assert.match(refused.stderr, /shop_data: all since [^]*add --yes/);
  assert.equal(refused.code, 1);

  assert.match(await project.run("rollback", "--with-data", "--yes"), /shop_migrate: not run\n/);
  repairedAtMs = Date.now();
  project.write(release(1, CREATE));
  assert.deepEqual([await sql(USERS), await project.exec("app", "echo $VERSION")], [ALL_USERS, "1\n"]);
  await checkDatabase();
});

test("a deployer's preview has the rows, and no file of it has a private address", async () => {
  const previews = new Project(lab, "pr-7", release(1, CREATE), "previews");
  await previews.useDeployer("data-from=shop", "image=tsswarm/postgres");
  assert.match(await previews.run("up", "-p", "pr-7", "--data-from", "shop"), /of shop_data \(.*\), scrubbed\n/);
  assert.deepEqual([await sql(USERS, "pr-7"), await sql(USERS)], ["1000|1000@example.com", ALL_USERS]);
  await checkDatabase("pr-7");
  const { stateDir } = labNodePaths(lab.lab.name, await previews.nodeOf("db"));
  const search = (text: string): string =>
    execFileSync("sh", ["-c", `grep -rlaF ${text} ${stateDir}/volumes/pr-7_data/_data || true`], { encoding: "utf8" });
  assert.notEqual(search("@example.com"), "");
  assert.equal(search(PRIVATE), "");
  await previews.run("down", "-p", "pr-7");
});

test("trash restore undoes down -v, and loses no committed transaction", async () => {
  const committed = consistentCount(await sql(SUMS));
  await sql("CREATE TABLE last_write AS SELECT max(mtime) FROM pgbench_history");
  await project.run("down", "-v");
  assert.match(await project.run("trash", "ls"), /shop_data/);
  await project.run("trash", "restore", "shop");
  assert.ok(Number(await sql("SELECT count(*) FROM pgbench_history WHERE mtime <= (TABLE last_write)")) >= committed);
  assert.equal(await sql(USERS), ALL_USERS);
  await checkDatabase();
});

test("deleted rows are in a dump of the minute's snapshot, and return with its restore", async () => {
  const takenAtMs = await eventually(async () => {
    const list = await lab.run("volume", "snapshots", "shop_data", "--format", "{{.Kind}} {{.CreatedAt}}");
    const times = [...list.matchAll(/^timed (.*)/gm)].map(([, time = ""]) => Date.parse(time));
    return times.find((atMs) => atMs > repairedAtMs);
  });
  const at = new Date(takenAtMs + 1_000).toISOString();
  await sql("DELETE FROM users WHERE id > 10");

  const dump = await project.tsswarm(["service", "run", "--at", at, "db", "pg_dump", "-t", "users"]);
  assert.equal(dump.stdout.split(PRIVATE).length - 1, 1_000, dump.stderr);
  const check = "pg_amcheck --install-missing --heapallindexed && psql -At";
  const copy = await project.tsswarm(["service", "run", "--at", at, "db", "sh", "-c", check], { input: SUMS });
  assert.equal(copy.code, 0, copy.stderr);
  assert.ok(consistentCount(copy.stdout) > 0);
  assert.equal(await sql("SELECT count(*) FROM users"), "10");

  assert.match(await project.run("volume", "restore", "shop_data", "--at", at), /from snapshot/);
  assert.equal(await sql(USERS), ALL_USERS);
  await checkDatabase();
});
