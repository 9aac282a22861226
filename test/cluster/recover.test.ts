// Backs up a cluster with a built image, a secret, a route and PostgreSQL to an S3 server, rehearses its recovery beside
// it, destroys every node, and recovers it with one command and a join. The command and the leader die in each phase.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, statSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { stringify } from "yaml";
import { labNodePaths, switchNamespace } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { Ledger } from "../stateful/support/ledger.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "../stateful/support/postgres-image.ts";
import { serveS3 } from "../volumes/support/rclone.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";

const SECRET = "the database's password";
const SPARE = "w2";

const lab = await openTestLab({ name: "recov", workers: 2 });
const path = (name: string): string => `${lab.scratch}/${name}`;
const s3 = await serveS3({ dir: path("s3"), address: "10.77.0.1:9000", namespace: switchNamespace(lab.lab.name) });
after(() => s3.stop());
const REPOSITORY = [
  ...["s3://backups/prod", "--endpoint", s3.endpoint, "--access-key-id", s3.accessKeyId],
  ...["--secret-access-key-file", path("secret-key"), "--passphrase-file", path("passphrase")],
];
const RECOVER = ["system", "recover", "--from", ...REPOSITORY];
/** The nodes through which the ledger connects. */
const endpoints = { ...lab.lab };
const ledger = new Ledger(endpoints);
/** As the command has printed it. */
let unlockKey = "";

function connectThrough(node: string): void {
  endpoints.nodes = lab.lab.nodes.filter(({ name }) => name === node);
}

async function on(node: string, words: readonly string[], code = 0): Promise<string> {
  const ran = await lab.tsswarm(node, words);
  assert.equal(ran.code, code, `${words.join(" ")}\n${ran.stdout}${ran.stderr}`);
  return ran.stdout + ran.stderr;
}

async function nft(node: string, script: string): Promise<string> {
  const { code, stderr, stdout } = await lab.on(node, ["nft", "-f", "-"], { input: `${script}\n` });
  assert.equal(code, 0, stderr);
  return stdout;
}

function filterOutput(node: string, rule: string): Promise<string> {
  return nft(node, `table ip test { chain out { type filter hook output priority 0; ${rule}; }; }`);
}

/** A lock that came and went shows in the time of its directory. */
function repositoryFiles(): readonly string[] {
  const names = readdirSync(path("s3"), { recursive: true, encoding: "utf8" });
  return names.map((name) => `${name} ${statSync(path(`s3/${name}`)).mtimeMs}`).sort();
}

/** Runs the command on m1 until it prints `phase`, then calls `meanwhile` and kills the command. Returns the output. */
async function interrupt(phase: RegExp, meanwhile?: () => Promise<unknown>): Promise<string> {
  const env = { ...process.env, TSSWARM_HOST: `unix://${labNodePaths(lab.lab.name, "m1").socket}` };
  const command = spawn(`${BIN_DIR}/tsswarm`, [...RECOVER, "--force"], { env });
  let [output, isClosed] = ["", false];
  const closed = once(command, "close").then(() => (isClosed = true));
  for (const stream of [command.stdout, command.stderr]) stream.on("data", (text) => (output += String(text)));
  try {
    await eventually(
      () => phase.test(output) || isClosed || undefined,
      () => output,
    );
    assert.match(output, phase);
    await meanwhile?.();
  } finally {
    command.kill("SIGKILL");
    await closed;
  }
  return output;
}

async function killLeader(node = "m1"): Promise<void> {
  await lab.kill(node);
  await lab.start(node);
  const { code, stderr } = await lab.tsswarm(node, ["swarm", "unlock"], { input: unlockKey });
  if (code !== 0) assert.match(stderr, /not (a swarm manager|part of a swarm)/);
}

async function checkShop(node: string): Promise<void> {
  connectThrough(node);
  await ledger.verify();
  const container = (await on(node, ["ps", "--quiet", "--filter", "name=shop_db"])).trim();
  assert.equal(await on(node, ["exec", container, "cat", "/run/secrets/password"]), SECRET);
  const curl = ["curl", "-sf", "--noproxy", "*", "--max-time", "5", "-H", "Host: shop.test", lab.address(node)];
  await eventually(async () => (await lab.on(node, curl)).code === 0 || undefined, undefined, { stepMs: 300 });
}

test("a cluster is backed up, its database later than its state", async () => {
  await on(SPARE, ["swarm", "leave"]);
  await lab.run("node", "rm", "--force", SPARE);
  await lab.run("swarm", "update", "--on-volume-unavailable", "empty", "--webhook", "http://10.77.0.1:8080/");
  await lab.run("node", "update", "--label-add", "disk=ssd", "w1");
  await lab.run("swarm", "update", "--autolock");
  await mkdir(path("shop"));
  const db = {
    image: "shop-db:1",
    ports: ["5432:5432"],
    volumes: [`data:${DATA_DIR}`],
    secrets: ["password"],
    deploy: { placement: { constraints: ["node.labels.disk == ssd"] } },
  };
  const files = {
    passphrase: "correct horse battery staple\n",
    "secret-key": s3.secretAccessKey,
    "shop/postgres.tar": postgresArchive(),
    "shop/Dockerfile": ["FROM scratch", "ADD postgres.tar /", ...IMAGE_CHANGES].join("\n"),
    "shop/password": SECRET,
    "shop/stack.yml": stringify({
      services: { db, app: { image: "tsswarm/demo:2", deploy: { update_config: { monitor: "1s" } } } },
      volumes: { data: {} },
      secrets: { password: { file: "password" } },
    }),
  };
  for (const [name, content] of Object.entries(files)) await writeFile(path(name), content);
  await lab.run("build", "--tag", db.image, path("shop"));
  await lab.create("web", "--route", "shop.test:80", "tsswarm/demo:1");
  await lab.run("stack", "deploy", "--compose-file", path("shop/stack.yml"), "shop");
  await lab.run("service", "update", "--image", "tsswarm/demo:1", "shop_app");
  await rm(path("shop"), { recursive: true });
  connectThrough("w1");
  ledger.start();
  try {
    await lab.run("volume", "destination", "add", "offsite", ...REPOSITORY);
    await lab.run("volume", "backup", "--cluster-state");
    await eventually(() => ledger.count >= 100 || undefined);
    await ledger.untilWritable();
  } finally {
    await ledger.stop();
  }
  await lab.run("volume", "backup", "shop_data");
});

test("while the cluster runs, only a rehearsal is possible, which touches neither it nor the repository", async () => {
  assert.match(await on(SPARE, [...RECOVER, "--force"], 1), /a manager of this cluster is still running/);
  const before = repositoryFiles();
  const others = `ip daddr { 10.77.0.1, ${lab.address("m1")}, ${lab.address("w1")} }`;
  await filterOutput(
    SPARE,
    `tcp dport 9000 accept; tcp flags != syn accept; meta l4proto { tcp, udp } ${others} counter`,
  );
  unlockKey = /SWMKEY\S+/.exec(await on(SPARE, [...RECOVER, "--rehearse", "--force", "--detach"]))?.[0] ?? "";
  await killLeader(SPARE);
  await on(SPARE, ["node", "update", "--label-add", "disk=ssd", SPARE]);
  assert.match(await on(SPARE, ["system", "recover"]), /The recovery is complete/);
  await checkShop(SPARE);
  assert.match(await on(SPARE, ["volume", "backup", "shop_data"], 1), /is a rehearsal/);
  assert.match(await on(SPARE, ["volume", "destination", "rm", "offsite"]), /key stays in the repository/);
  assert.match(await nft(SPARE, "list table ip test"), /counter packets 0 /);
  assert.deepEqual(repositoryFiles(), before);
});

test("after every node is destroyed, the command and a join bring back every row", async () => {
  await lab.powerOff(SPARE);
  await lab.replaceHosts(["m1", "w1"]);
  for (const phase of [/Reading the backups/, /will be restored/]) {
    await interrupt(phase);
    await interrupt(phase, killLeader);
  }
  await interrupt(/Restoring the cluster's state/);
  await interrupt(/Restoring the cluster's state/, async () => {
    const log = `${labNodePaths(lab.lab.name, "m1").stateDir}/manager`;
    await eventually(() => existsSync(log) || undefined, undefined, { stepMs: 1 });
    await killLeader();
  });
  const waiting = await interrupt(/volume shop_data: waiting: .*disk/, killLeader);

  // The download cannot finish while w1 does not reach the S3 server.
  await filterOutput("w1", "tcp dport 9000 drop");
  await on("w1", /swarm join --token .*/.exec(waiting)?.[0].split(" ") ?? []);
  await interrupt(/volume shop_data: restoring on w1/, killLeader);
  assert.equal(await on("w1", ["ps", "--all", "--quiet", "--filter", "name=shop_db"]), "");
  await nft("w1", "delete table ip test");
  await interrupt(/volume shop_data: restored on w1/, killLeader);

  assert.match(await on("m1", RECOVER), /The recovery is complete/);
  await checkShop("w1");
  await ledger.amcheck();
  assert.equal(await lab.run("releases", "shop", "--format", "{{.Release}} {{.Status}}"), "2 running\n1 complete\n");
  await lab.run("rollback", "shop");
  assert.equal(await lab.run("exec", "shop_app.1", "sh", "-c", "echo $VERSION"), "2\n");
  assert.equal(await lab.run("node", "ls", "--format", "{{.Hostname}}"), "m1\nw1\n");
  await lab.run("volume", "backup", "shop_data");
});
