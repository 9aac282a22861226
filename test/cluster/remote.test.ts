// The CLI against other hosts: through ssh, and with a user's context. A script replaces the ssh connection, which is
// only a pipe.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import type { Ran, RunOptions } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "remote", managers: 3, workers: 0 });
const { scratch } = lab;
const IMAGE = "tsswarm/demo:1";
mkdirSync(`${scratch}/bin`);
const socket = labNodePaths(lab.lab.name, "$2").socket;
const ssh = `#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done\nexport TSSWARM_HOST="${socket}"\nshift 2\nexec sh -c "$*"\n`;
writeFileSync(`${scratch}/bin/ssh`, ssh, { mode: 0o755 });
writeFileSync(`${scratch}/bin/Dockerfile`, `FROM ${IMAGE}\nCOPY ssh /note\n`);
writeFileSync(`${scratch}/bin/stack.yml`, "services:\n  web:\n    build: .\n");

/** Runs in the lab's network, without access to a local daemon. */
function laptop(words: readonly string[], options: RunOptions = {}): Promise<Ran> {
  const env = {
    TSSWARM_HOST: `unix://${scratch}/absent.sock`,
    TSSWARM_CONFIG_DIR: `${scratch}/config`,
    PATH: `${scratch}/bin:${BIN_DIR}:${process.env["PATH"] ?? ""}`,
  };
  return lab.tsswarm("m3", words, { ...options, env });
}

async function ok(words: readonly string[], options?: RunOptions): Promise<string> {
  const { code, stderr, stdout } = await laptop(words, options);
  assert.equal(code, 0, `${words.join(" ")}: ${stderr}`);
  return stdout;
}

test("over ssh, a stack is built from local files and deployed, and exec carries input and the exit code", async () => {
  const host = ["-H", "ssh://root@m2"];
  await ok([...host, "stack", "deploy", "--build", "--detach", "-c", `${scratch}/bin/stack.yml`, "shop"]);
  await lab.untilRunning("shop_web", 1);
  const input = "0123456789\n".repeat(200_000);
  const ran = await laptop([...host, "exec", "-i", "shop_web.1", "sh", "-c", "cat - /note; exit 3"], { input });
  assert.equal(ran.code, 3, ran.stderr);
  assert.ok(ran.stdout === input + ssh, `${ran.stdout.length} characters`);
});

test("--node reaches another node's containers, from the local socket and through ssh", async () => {
  const input = "0123456789\n".repeat(200_000);
  const run = ["run", "-i", "--name", "box", IMAGE, "sh", "-c", "cat; echo end"];
  assert.ok((await ok(["-H", "ssh://m1", "--node", "m2", ...run], { input })) === `${input}end\n`);
  assert.match(await lab.run("--node", "m2", "ps", "-a"), /box/);
  assert.doesNotMatch(await lab.run("ps", "-a"), /box/);
  assert.equal(await lab.run("--node", "m2", "info", "-f", "{{.Name}}"), "m2\n");
});

test("a deployer builds, deploys and execs with nothing but a variable, and needs no call for admins", async (t) => {
  const context = await lab.run("user", "create", "ci", "--role", "deployer", "--stack", "app");
  const ci = (...words: string[]): Promise<Ran> =>
    lab.on("m3", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...words], {
      env: { TSSWARM_CONTEXT_DATA: Buffer.from(context).toString("base64") },
    });
  const deployed = await ci("stack", "deploy", "--build", "--detach", "-c", `${scratch}/bin/stack.yml`, "app");
  assert.equal(deployed.code, 0, deployed.stderr);
  await lab.untilRunning("app_web", 1);
  assert.equal((await ci("exec", "app_web.1", "cat", "/note")).stdout, ssh);
  assert.equal((await ci("inspect", "-f", "{{.Spec.Name}}", "app_web")).stdout, "app_web\n");
  assert.match((await ci("ps")).stderr, /requires the admin role/);
  const all = { sinceMs: 0, untilMs: 0, filters: [] };
  const logs = await Promise.all(["m1", "m2", "m3"].map((node) => collectPages(lab.local(node).readAudit(all, t))));
  const denied = logs.flatMap(({ entries }) => entries).filter(({ action }) => action === "denied");
  assert.deepEqual(
    denied.map(({ target }) => target),
    ["GET /containers/json"],
  );
});

test("a user's context learns the other managers and fails over to them", async () => {
  const file = JSON.parse(await lab.run("user", "create", "ops", "--role", "admin")) as object;
  const endpoints = [`tcp://${lab.address("m1")}:2377`];
  await ok(["context", "import", "prod", "-"], { input: JSON.stringify({ ...file, endpoints }) });
  assert.equal(await ok(["-c", "prod", "info", "-f", "{{.Name}}"]), "m1\n");
  assert.ok(readFileSync(`${scratch}/config/contexts/prod.json`, "utf8").includes(lab.address("m3")));
  assert.match((await laptop(["-c", "prod", "swarm", "leave", "--force"])).stderr, /name the node with --host/);

  await lab.powerOff("m1");
  const scaled = await laptop(["-c", "prod", "service", "scale", "--detach", "shop_web=2"]);
  assert.equal(scaled.code, 0, scaled.stderr);
  assert.match(scaled.stderr, /^WARNING: using tcp:/);
  const pruned = await laptop(["-c", "prod", "volume", "prune", "--force"]);
  assert.equal(pruned.code, 1);
  assert.ok(pruned.stderr.includes(`Cannot connect to the tsswarm daemon at ${endpoints[0]}`), pruned.stderr);
});
