// Follows the recovery guide's manual steps: backs up a cluster with PostgreSQL to an S3 server, destroys every node, and
// rebuilds it from the S3 credentials, the passphrase and a registry.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { stringify } from "yaml";
import { switchNamespace } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { startLabRegistry } from "../cluster/support/lab-registry.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Ledger } from "../stateful/support/ledger.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "../stateful/support/postgres-image.ts";
import { serveS3 } from "./support/rclone.ts";

const GUIDE = readFileSync(`${import.meta.dirname}/../../docs/guide/recovery.md`, "utf8");
const SECRET = "the database's password";
const LOGIN = { username: "ci", password: "registry-word" };

const lab = await openTestLab({ name: "ruin", workers: 1 });
const registry = await startLabRegistry(lab, { kind: "basic", ...LOGIN, isPublic: false });
after(() => registry.close());
const s3 = await serveS3({
  dir: `${lab.scratch}/s3`,
  address: "10.77.0.1:9000",
  namespace: switchNamespace(lab.lab.name),
});
after(() => s3.stop());
/** All that the operator keeps. */
const safe = `${lab.scratch}/safe`;

/** The commands under each heading of the preparation and the steps, in order. */
const steps = new Map(
  (GUIDE.match(/^## Back up the cluster\n.*?(?=^##)|^## Recover step by step\n.*?(?=^## )/gms) ?? [])
    .join("")
    .split(/^### /m)
    .map((part) => [part.split("\n")[0], part.match(/^ {4}(?:.*\\\n)*.*$/gm) ?? []] as const)
    .filter(([, commands]) => commands.length > 0),
);

async function shell(node: string, command: string): Promise<string> {
  const env = { PATH: `${BIN_DIR}:${process.env["PATH"]}`, ENDPOINT: s3.endpoint, ACCESS_KEY_ID: s3.accessKeyId };
  const words = ["bash", "-eo", "pipefail", "-c", `cd ${safe}; ${command}`];
  const { code, stderr, stdout } = await lab.on(node, words, { env, timeoutMs: 120_000 });
  assert.equal(code, 0, `${command}\n${stdout}${stderr}`);
  return stdout + stderr;
}

async function follow(heading: string): Promise<string> {
  const commands = steps.get(heading);
  assert.ok(commands !== undefined, `the guide has no commands under "${heading}"`);
  steps.delete(heading);
  let output = "";
  for (const command of commands) output += await shell("m1", command);
  return output;
}

async function deployShop(): Promise<void> {
  const image = `${registry.host}/shop/postgres:15`;
  const path = (name: string): string => `${lab.scratch}/${name}`;
  await writeFile(path("postgres.tar"), postgresArchive());
  await lab.run("import", ...IMAGE_CHANGES.flatMap((change) => ["--change", change]), path("postgres.tar"), image);
  const login = ["login", "--username", LOGIN.username, "--password-stdin", registry.host];
  assert.equal((await lab.tsswarm("m1", login, { input: LOGIN.password })).code, 0);
  await lab.run("push", image);
  await lab.run("rmi", image);
  await writeFile(path("password"), SECRET);
  const db = {
    image,
    ports: ["5432:5432"],
    volumes: [`data:${DATA_DIR}`],
    secrets: ["password"],
    deploy: { placement: { constraints: ["node.role == worker"] } },
  };
  const stack = { services: { db }, volumes: { data: {} }, secrets: { password: { file: path("password") } } };
  await writeFile(path("stack.yml"), stringify(stack));
  await lab.run("stack", "deploy", "--with-registry-auth", "--compose-file", path("stack.yml"), "shop");
  for (const name of ["postgres.tar", "password", "stack.yml", "docker"]) await rm(path(name), { recursive: true });
}

test("cluster, stack and database are rebuilt after every node was destroyed", async () => {
  await mkdir(safe);
  await writeFile(`${safe}/passphrase`, "correct horse battery staple\n");
  await writeFile(`${safe}/secret-key`, `${s3.secretAccessKey}\n`);
  await lab.run("swarm", "update", "--on-volume-unavailable", "empty");
  await deployShop();
  await lab.create("local", "--replicas", "0", "tsswarm/demo:1");
  const ledger = new Ledger(lab.lab);
  ledger.start();
  try {
    await eventually(
      () => (ledger.count >= 100 ? true : undefined),
      () => "the database acknowledges 100 rows",
    );
  } finally {
    await ledger.stop();
  }

  assert.match(await follow("## Back up the cluster"), /no images other than tsswarm\/demo:1@sha256:\w{64}, which/);
  await lab.replaceHosts(["m1", "w1"]);

  const restored = await follow("Restore the cluster's state");
  const before = restored.match(/^\w{8}(?= +\S+Z +shop_data )/gm);
  assert.ok(before !== null, restored);
  assert.match(restored, /holds the state of cluster \w+ at \d{4}-.*Z\./);
  const join = /tsswarm swarm join --token .*/.exec(await follow("Replace the nodes"))?.[0];
  await shell("w1", join ?? "false");
  const waiting = await lab.until((view) =>
    view.node("w1")?.description.volumeSupport === undefined
      ? undefined
      : view.wanted("shop_db").find(({ status }) => status.state === TaskState.PENDING && /volume/.test(status.error)),
  );
  assert.equal(waiting.nodeId, "");
  const failed = await lab.tsswarm("m1", ["volume", "backup", "shop_data"]);
  assert.match(failed.stderr, /"tsswarm volume (restore|backups) /, "there is no empty volume to back up");

  await follow("Restore the volumes");
  assert.deepEqual([...steps.keys()], [], "every command of the guide has run");
  assert.match(await lab.run("system", "restore", "--status"), /No restore is waiting/);
  await ledger.verify();
  await ledger.amcheck();
  const [task] = await lab.untilRunning("shop_db", 1);
  const container = task?.status.container?.containerId ?? "";
  assert.equal(await shell("w1", `tsswarm exec ${container} cat /run/secrets/password`), SECRET);

  const listed = async (): Promise<string> => lab.run("volume", "backups", "shop_data", "--quiet");
  const manual = await lab.run("volume", "backup", "shop_data", "--quiet");
  await lab.run("volume", "backup", "shop_data", "--schedule", "* * * * *", "--keep-last", "1", "--yes");
  const seen = new Set<string>();
  const remaining = await eventually(
    async () => {
      const ids = await listed();
      for (const id of ids.split("\n")) seen.add(id);
      return [...seen].every((id) => ids.includes(id)) ? undefined : ids;
    },
    () => "retention removes the rebuilt cluster's first scheduled backup",
    { boundMs: 180_000, stepMs: 3_000 },
  );
  assert.ok(
    [...before, manual].every((id) => remaining.includes(id)),
    "retention leaves the manual backup and those from before the disaster",
  );
});
