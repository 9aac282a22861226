// `service run --at` and `volume convert` on a project: a deployer, a health check, several mounts, and a removal.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { before, test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "runatup", managers: 1, workers: 0 });
const FILE = `${lab.scratch}/compose.yaml`;
const UP = ["up", "--wait", "-f", FILE, "-p", "shop"];

const runAt = (...words: readonly string[]) => lab.tsswarm("m1", ["service", "run", "--at", "0s", ...words]);

/** Resolves once the command runs in the copy. */
async function startSleeping() {
  const started = Promise.withResolvers();
  const words = ["service", "run", "--at", "0s", "shop_app", "sh", "-c", "echo started; exec sleep 600"];
  const ran = lab.tsswarm("m1", words, { onSpawn: (child) => child.stdout?.once("data", started.resolve) });
  await Promise.race([started.promise, ran.then(({ stderr }) => assert.fail(stderr))]);
  return { ran };
}

before(async () => {
  const app = {
    image: "tsswarm/demo:1",
    command: ["sh", "-c", "[ -e /data/rows ] || echo kept >/data/rows; sleep 1; echo ready >/ready; exec sleep 600"],
    healthcheck: { test: ["CMD", "cat", "/ready"], interval: "1s", start_period: "30s" },
    stop_grace_period: "0s",
    volumes: ["data:/data", "log:/log", "./conf:/conf"],
    secrets: ["key"],
  };
  mkdirSync(`${lab.scratch}/conf`);
  writeFileSync(`${lab.scratch}/conf/setting`, "on\n");
  writeFileSync(`${lab.scratch}/key`, "secret\n");
  const volumes = { data: {}, log: { driver_opts: { size: "256M" } } };
  writeFileSync(FILE, JSON.stringify({ services: { app }, volumes, secrets: { key: { file: "./key" } } }));
  await lab.run(...UP);
});

test("a volume without a snapshot or backup is replaced only on request", async () => {
  const empty = async () => (await runAt("--empty", "/data", "shop_app", "true")).code === 0 || undefined;
  await eventually(empty);
  const { code, stderr } = await runAt("shop_app", "true");
  assert.match(stderr, /volume shop_data has no backup .* add --empty \/data/);
  assert.equal(code, 125);
});

test("the command that status prints converts the volume, and the next up keeps that", async () => {
  const [, command = ""] = /To keep snapshots: tsswarm (.*)/.exec(await lab.run("status", "shop")) ?? [];
  assert.match(await lab.run(...command.split(" ")), /Volume shop_data now has size \d+G/);
  await lab.run(...UP);
  assert.doesNotMatch(await lab.run("status", "shop"), /convert/);
  const files = ["/ready", "/data/rows", "/conf/setting", "/run/secrets/key"];
  const read = await eventually(async () => (await runAt("shop_app", "cat", ...files)).stdout || undefined);
  assert.equal(read, "ready\nkept\non\nsecret\n");
});

test("on a terminal, the command gets one", async () => {
  const command = `${BIN_DIR}/tsswarm service run --at 0s shop_app tty`;
  const { code, stdout } = await lab.on("m1", ["script", "--quiet", "--return", "--command", command, "/dev/null"]);
  assert.match(stdout, /\/dev\/pts\/\d/);
  assert.equal(code, 0);
});

test("a deployer reads the earlier data of their own stack, and others do not", async () => {
  const runAs = async (name: string, ...rights: readonly string[]) => {
    const env = { TSSWARM_CONTEXT_DATA: await lab.run("user", "create", ...rights, name) };
    const words = ["service", "run", "--at", "0s", "shop_app", "cat", "/data/rows"];
    return lab.on("m1", ["env", "-u", "TSSWARM_HOST", `${BIN_DIR}/tsswarm`, ...words], { env });
  };
  const own = await runAs("ci", "--role", "deployer", "--stack", "shop");
  assert.equal(own.stdout, "kept\n", own.stderr);
  for (const other of [
    await runAs("blog", "--role", "deployer", "--stack", "blog"),
    await runAs("viewer", "--role", "viewer"),
  ])
    assert.deepEqual([other.code, other.stdout], [125, ""]);
});

test("a run blocks neither a restore nor the removal of its volume", async () => {
  const { ran } = await startSleeping();
  await lab.run("volume", "restore", "shop_data", "--at", "0s", "--stop", "--overwrite");
  await lab.run("down", "-v", "-f", FILE, "-p", "shop");
  assert.notEqual((await ran).code, 0);
  assert.doesNotMatch(await lab.run("volume", "ls", "--cluster"), /shop_data/);
});
