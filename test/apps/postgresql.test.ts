// Follows docs/guide/postgresql.md on the stack of docs/guide/production.md: runs every command of the page, and checks
// what it promises. The upgrade goes from Debian's PostgreSQL 15 to conda-forge's 18.

import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { type StandIn, postgres18StandIn, postgresStandIn } from "../cluster/support/example-images.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Traffic } from "../cluster/support/traffic.ts";
import { writeFiles } from "../compose/support/files.ts";
import { splitCode } from "../support/docs/documents.ts";
import { cachePath } from "../support/setup-cache.ts";
import { ROOT } from "../support/source-tree.ts";

const lab = await openTestLab({ name: "pgpage", workers: 1 });
const repository = `${lab.scratch}/shop`;
const NEXT = cachePath("postgresql-next");
const IMAGES = { old: "tsswarm/postgres:15", next: "tsswarm/postgres:18" };
const SUBSTITUTIONS = {
  "postgres:17.6": IMAGES.old,
  "postgres:18.6": IMAGES.next,
  "shop.example.com:8080": "host=shop.example.com,port=8080,tls=internal",
  "staging.example.com:8080": "host=staging.example.com,port=8080,tls=internal",
  "size: 10G": "size: 1G",
  "--at 10m": '--at "$BEFORE_THE_MISTAKE"',
};

function readPage(name: string): string {
  const page = readFileSync(`${ROOT}docs/guide/${name}.md`, "utf8");
  return Object.entries(SUBSTITUTIONS).reduce((text, [from, to]) => text.replaceAll(from, to), page);
}

const unread = [...splitCode(readPage("postgresql")).blocks];
let beforeTheMistake = "";

/** The page's first unread block that contains `text`. */
function nextBlock(text: string): string {
  const index = unread.findIndex((block) => block.includes(text));
  assert.ok(index >= 0, `the rest of the page has no block with "${text}"`);
  return unread.splice(index, 1).join();
}

async function run(script: string): Promise<string> {
  const env = { PATH: `${BIN_DIR}:${process.env["PATH"]}`, BEFORE_THE_MISTAKE: beforeTheMistake };
  const bash = ["env", "-C", repository, "bash", "--norc", "-euo", "pipefail", "-c", script];
  const { code, stdout, stderr } = await lab.on("m1", bash, { env, timeoutMs: 300_000 });
  assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
  return stdout;
}

async function sql(text: string, stack = "shop"): Promise<string> {
  return (await lab.run("exec", `${stack}_db`, "psql", "-Atc", text)).trim();
}

async function importImage(name: string, { archive, changes }: StandIn): Promise<void> {
  writeFileSync(`${lab.scratch}/image.tar`, archive);
  await lab.run("import", ...changes.flatMap((text) => ["--change", text]), `${lab.scratch}/image.tar`, name);
}

/** Fails if a request fails during the action or soon after it. Each request logs in to the database and adds a row. */
async function underRequests(action?: () => Promise<unknown>, host = "shop.example.com"): Promise<void> {
  const traffic = Traffic.toRoute(lab, { node: "m1", host }, "https");
  try {
    await traffic.check();
    await action?.();
    await traffic.check();
  } finally {
    traffic.stop();
  }
}

const readSecret = (service: string): Promise<string> => lab.run("exec", service, "cat", "/run/secrets/db_password");

async function canLogIn(password: string, stack = "shop"): Promise<boolean> {
  const psql = ["psql", "-h", "db", "-U", "postgres", "-c", "SELECT"];
  const { code, stderr } = await lab.tsswarm("m1", ["exec", "-e", `PGPASSWORD=${password}`, `${stack}_db`, ...psql]);
  if (code !== 0) assert.match(stderr, /password authentication failed/);
  return code === 0;
}

const orders = (stack?: string): Promise<string> => sql("SELECT count(*) FROM orders", stack);
const databaseTask = (): Promise<string> => lab.run("service", "ps", "-q", "shop_db");

await importImage(IMAGES.old, postgresStandIn());
writeFiles(repository, {
  "compose.yml": splitCode(readPage("production")).blocks.find((block) => block.startsWith("services:")) ?? "",
  Dockerfile: `FROM ${IMAGES.old}\nCOPY server.pl /\nENTRYPOINT ["perl", "/server.pl"]\n`,
  ".dockerignore": "*\n!server.pl\n",
  // This is the response that `Traffic` expects.
  "server.pl": readFileSync(`${ROOT}docs/examples/web-postgres/server.pl`, "utf8").replace("visits: ", "version: "),
});
await run(`git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm first
  mkdir ../disk; openssl rand -base64 32 > ../passphrase
  tsswarm volume destination add offsite ${lab.scratch}/disk --passphrase-file ../passphrase
  openssl rand -hex 24 | tr -d '\n' | tsswarm secret create db_password -
  tsswarm up -p shop
  tsswarm user create ci --role deployer --stack shop > ../ci.context
  tsswarm route ca > ../routes.pem`);
process.env["NODE_EXTRA_CA_CERTS"] = `${lab.scratch}/routes.pem`;
await sql("CREATE TABLE orders (id serial PRIMARY KEY, customer integer)");
await sql("INSERT INTO orders (customer) SELECT n % 10 FROM generate_series(1, 1000) n");

test("dumps show the present and the past, and deleted rows are rescued or restored", async () => {
  const filledAtMs = Date.now();
  await eventually(async () => {
    const times = await lab.run("volume", "snapshots", "shop_data", "--format", "{{.CreatedAt}}");
    return times.split("\n").find((time) => Date.parse(time) > filledAtMs);
  });
  beforeTheMistake = new Date().toISOString();
  await sql("DELETE FROM orders WHERE customer = 7; INSERT INTO orders (customer) VALUES (1)");

  await run(nextBlock("pg_dump"));
  assert.match(readFileSync(`${repository}/shop.dump`, "latin1"), /^PGDMP[^]*CREATE TABLE public.orders/);
  assert.equal(readFileSync(`${repository}/orders.sql`, "utf8").match(/^\d+\t7$/gm)?.length, 100);
  await underRequests(() => run(nextBlock("COPY orders")));
  assert.equal(await orders(), "1001");
  await run(nextBlock("volume restore"));
  assert.equal(await orders(), "1000");
  await underRequests();
});

test("staging gets production's rows but not its password or backups, and is refreshed", async () => {
  writeFiles(repository, { "compose.staging.yml": nextBlock("staging.example.com") });
  await underRequests(() => run(nextBlock("--data-from")));
  await underRequests(undefined, "staging.example.com");
  assert.equal(await orders("staging"), "1000");
  assert.equal(await canLogIn(await readSecret("shop_db"), "staging"), false);
  assert.doesNotMatch(await lab.run("volume", "backups", "--schedules"), /staging/);
  await sql("DELETE FROM orders", "staging");
  await run(nextBlock("--refresh-data"));
  assert.deepEqual([await orders("staging"), await orders()], ["1000", "1000"]);
  await lab.run("stack", "rm", "staging");
});

test("after secret set, every request succeeds and the old password fails", async () => {
  const old = await readSecret("shop_db");
  const traffic = Traffic.toRoute(lab, { node: "m1", host: "shop.example.com" }, "https");
  await run(nextBlock("secret set db_password")).finally(() => traffic.stop());
  await underRequests();
  assert.equal(await canLogIn(old), false);
});

test("a second role changes the password without failing a request or restarting the database", async () => {
  const [old, task] = [await readSecret("shop_db"), await databaseTask()];
  await underRequests(async () => {
    await run(nextBlock("CREATE ROLE web2"));
    writeFiles(repository, { "compose.login.yml": nextBlock("PGUSER: web2") });
    await run(nextBlock("VALID UNTIL"));
  });
  assert.deepEqual([await canLogIn(old), await databaseTask()], [false, task]);
});

test("a major upgrade keeps the rows and roles, and can go back", { skip: !existsSync(NEXT) }, async () => {
  const state = (): Promise<string> =>
    sql("SELECT current_setting('server_version_num')::int / 10000, count(*) FROM orders");
  await importImage(IMAGES.next, postgres18StandIn(NEXT));
  let file = readFileSync(`${repository}/compose.yml`, "utf8");
  for (const [, from, to] of nextBlock("data18").matchAll(/^-(.*)\n\+(.*)/gm)) {
    assert.ok(file.includes(`\n${from}\n`), from);
    file = file.replace(`\n${from}\n`, () => `\n${to}\n`);
  }
  writeFiles(repository, { "compose.yml": file });

  await run(nextBlock("pg_dumpall"));
  await underRequests();
  await sql("INSERT INTO orders (customer) VALUES (1)");
  assert.equal(await state(), "18|1001");
  // The application's image has a VOLUME, which its stop must not have tied to a node.
  assert.doesNotMatch(await lab.run("volume", "ls", "--cluster"), /shop_.*anon/);
  assert.equal(await canLogIn(await readSecret("shop_db")), false);
  await lab.run("exec", "shop_db", "pg_amcheck", "--install-missing", "--heapallindexed");

  await run(nextBlock("git restore"));
  await underRequests();
  assert.equal(await state(), "15|1000");
});

test("the whole page has run", { skip: !existsSync(NEXT) }, () => assert.deepEqual(unread, []));
