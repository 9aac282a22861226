// Follows docs/guide/production.md on three empty nodes: runs every command of the page, and checks what it promises.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { switchNamespace } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { startNodes } from "../../deploy/lab/up-down.ts";
import { startLabPebble } from "../http/support/pebble.ts";
import { splitCode } from "../support/docs/documents.ts";
import { sampleImage } from "../support/registry/sample-image.ts";
import { ROOT } from "../support/source-tree.ts";
import { serveS3 } from "../volumes/support/rclone.ts";
import { postgresStandIn } from "./support/example-images.ts";
import { startLabRegistry } from "./support/lab-registry.ts";
import { type Ran, runProgram } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";
import { startWebhookReceiver } from "./support/webhook-receiver.ts";

const PAGE = readFileSync(`${ROOT}docs/guide/production.md`, "utf8");
const SERVER = readFileSync(`${ROOT}docs/examples/web-postgres/server.pl`, "utf8");
const SERVERS = ["m1", "m2", "m3"];

const lab = await openTestLab({ name: "prod", managers: 3, workers: 0, up: startNodes });
const home = lab.scratch;
const namespace = switchNamespace(lab.lab.name);
const webhook = await startWebhookReceiver(lab.lab);
const pebble = await startLabPebble(lab.lab);
after(() => pebble.stop());
const s3 = await serveS3({ dir: `${home}/s3`, address: "10.77.0.1:9000", namespace });
after(() => s3.stop());
const registry = await startLabRegistry(lab);
after(() => registry.close());

const IMAGE = `${registry.host}/postgres:stand-in`;
const DOCKERFILE = `FROM ${IMAGE}\nCOPY server.pl /\nENTRYPOINT ["perl", "/server.pl"]\n`;
const layers = [postgresStandIn().archive];

/** Each build has another digest. */
function publishPostgres(build: string): void {
  const Env = ["PATH=/usr/lib/postgresql/15/bin:/bin", "PGDATA=/var/lib/postgresql/data"];
  const config = { Env, Entrypoint: ["/bin/entrypoint"], StopSignal: "SIGINT", Labels: { build } };
  registry.mock.content.add("postgres", "stand-in", sampleImage({ layers, config }));
}

const curlVia = (node: string): string =>
  `curl -sS --noproxy '*' --cacert ${pebble.rootFile} --connect-to ::${lab.address(node)}:`;

/** The lab's programs come from the clone. */
const NOT_RUN = [
  "apt-get update",
  "apt-get install -y ./tsswarm_*_amd64.deb btrfs-progs restic rsync",
  "npm install --global ./tsswarm-client-*.tgz",
];
const SUBSTITUTIONS = {
  "10.0.0.1": lab.address("m1"),
  "SWMTKN-1-...": "$LAST_PRINTED_TOKEN",
  "--endpoint shop.example.com": `--endpoint ${lab.address("m2")}`,
  "--acme-agree-tos": `--acme-agree-tos ${pebble.flags.join(" ")}`,
  curl: curlVia("m1"),
  "https://s3.example.com": s3.endpoint,
  ACCESS_KEY: s3.accessKeyId,
  "postgres:17.6": IMAGE,
  "size: 10G": "size: 512M",
  // A backup at the full hour could otherwise become the newest one while the rows are deleted.
  "@hourly": "@yearly",
};
/** By the first line of a block. */
const HOSTS: Readonly<Record<string, readonly string[]>> = {
  "# On every server": SERVERS,
  "# On server 1": ["m1"],
  "# On servers 2 and 3": ["m2", "m3"],
  "# In CI": ["ci"],
};

const unread = Object.entries(SUBSTITUTIONS)
  .reduce((text, [from, to]) => text.replaceAll(from, to), PAGE)
  .split(/^## /m);
let printed = "";

/** CI runs outside the cluster, with nothing but its secret. */
function shell(host: string, script: string): Promise<Ran> {
  const bash = [`PATH=${BIN_DIR}:${process.env["PATH"]}`, "bash", "--norc", "-euxo", "pipefail", "-c", script];
  const token = `LAST_PRINTED_TOKEN=${printed.match(/SWMTKN-\S+/g)?.at(-1)}`;
  if (host !== "ci") return lab.on(host, ["env", "-C", home, token, ...bash]);
  const env = [`HOME=${home}`, `TSSWARM_CONTEXT_DATA=${readFileSync(`${home}/ci.context`, "utf8")}`];
  return runProgram(["nsenter", `--net=/run/netns/${namespace}`, "env", "-iC", `${home}/shop`, ...env, ...bash]);
}

async function run(host: string, script: string): Promise<string> {
  const { code, stdout, stderr } = await shell(host, script);
  assert.equal(code, 0, `on ${host}:\n${stdout}${stderr}`);
  return stdout;
}

/** Runs the page from where it stopped to the end of this section. */
async function followThrough(heading: string): Promise<void> {
  const index = unread.findIndex((section) => section.startsWith(`${heading}\n`));
  assert.ok(index >= 0, `the rest of the page has no section "${heading}"`);
  for (const block of splitCode(unread.splice(0, index + 1).join("")).blocks) {
    const [first = "", ...lines] = block.split("\n").filter((line) => !NOT_RUN.includes(line));
    if (first === "services:") writeFileSync(`${home}/shop/compose.yml`, block);
    else
      for (const host of HOSTS[first] ?? assert.fail(`this block names no host:\n${block}`))
        printed += await run(host, lines.join("\n"));
  }
}

/** Adds a row to PostgreSQL, and returns the count. */
const visit = (node: string): Promise<string> => run("m1", `${curlVia(node)} https://shop.example.com/`);

test("three servers become three managers", async () => {
  await followThrough("Create the cluster");
  // A manager joins as a learner, and gets its status once it has caught up.
  await lab.until((view) => view.nodes().every(({ managerStatus }) => managerStatus) || undefined);
  const nodes = await lab.run("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}");
  assert.deepEqual(nodes.trim().split("\n").sort(), ["Ready Leader", "Ready Reachable", "Ready Reachable"]);
});

test("the webhook gets the test message", async () => {
  writeFileSync(`${home}/webhook.txt`, `${webhook.url}\n`);
  writeFileSync(`${home}/s3.secret`, `${s3.secretAccessKey}\n`);
  await followThrough("Set up certificates, alerts and backup storage");
  await webhook.untilPosted(/\[TEST\]/);
});

test("every server serves the application with a trusted certificate", async () => {
  publishPostgres("first");
  mkdirSync(`${home}/shop`);
  writeFileSync(`${home}/shop/Dockerfile`, DOCKERFILE);
  writeFileSync(`${home}/shop/server.pl`, SERVER);
  await followThrough("Deploy the application");
  assert.deepEqual([await visit("m2"), await visit("m3")], ["visits: 2\n", "visits: 3\n"]);
});

test("CI ships a release without restarting the database, and is denied another stack", async () => {
  const database = () => lab.run("service", "ps", "-q", "shop_db");
  const before = await database();
  publishPostgres("second");
  writeFileSync(`${home}/shop/server.pl`, SERVER.replace("visits: ", "rows: "));
  await followThrough("Deploy from CI");
  assert.equal(await visit("m1"), "rows: 4\n");
  assert.equal(await database(), before);
  const other = await shell("ci", `echo 'services: {db: {image: ${IMAGE}}}' | tsswarm stack deploy -c - blog`);
  assert.equal(other.code, 1);
  assert.match(other.stderr, /user ci \(deployer\) has no access to stack blog/);
});

test("a failed deploy fails the CI job and raises an alert", async () => {
  const job = `{image: ${IMAGE}, entrypoint: "false", deploy: {mode: replicated-job, restart_policy: {condition: none}}}`;
  const { code, stderr } = await shell("ci", `echo 'services: {migrate: ${job}}' | tsswarm stack deploy -c - shop`);
  assert.equal(code, 1);
  assert.match(stderr, /rolled back/);
  await webhook.untilPosted(/FIRING. stack `shop` failed to update/);
});

test("the volume and the cluster's state have backups and schedules", async () => {
  await followThrough("Back up, and test a restore");
  assert.match(await run("m1", "tsswarm system backup --list --quiet"), /^\w+\n/);
  assert.equal((await run("m1", "tsswarm volume backups --schedules")).match(/@yearly/g)?.length, 2);
  assert.match(await run("m1", "tsswarm volume backups --tests"), /shop_data .*@weekly/);
});

test("a restore brings back deleted rows", async () => {
  await lab.run("exec", "shop_db.1", "psql", "-U", "postgres", "-c", "DELETE FROM visits");
  assert.equal(await visit("m1"), "rows: 1\n");
  await followThrough("When something goes wrong");
  assert.equal(await eventually(async () => /^rows: \d+/.exec(await visit("m1"))?.[0]), "rows: 5");
});

test("a new password reaches the database and the application", async () => {
  await run("m1", "printf 'new\\047s password' | tsswarm secret set db_password");
  assert.deepEqual([await visit("m1"), await visit("m2")], ["rows: 6\n", "rows: 7\n"]);
});

test("the whole page has run, needs every exception, and has fewer than 1,200 words", () => {
  assert.deepEqual(unread, []);
  for (const text of [...NOT_RUN, ...Object.keys(SUBSTITUTIONS)]) assert.ok(PAGE.includes(text), text);
  const words = PAGE.trim().split(/\s+/).length;
  assert.ok(words < 1_200, `${words} words`);
});
