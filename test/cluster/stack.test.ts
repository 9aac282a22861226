// Deploys, redeploys, rolls back and removes the shop example from the docs, with the CLI, a script and a real daemon.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { promisify } from "node:util";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { ROOT } from "../support/source-tree.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "stack", workers: 0 });
const FILE = ["-c", `${lab.scratch}/shop.yml`, "shop"];
const setPassword = (text: string): Promise<void> => writeFile(`${lab.scratch}/db_password.txt`, text);
const running = (): Promise<string> => lab.run("stack", "ps", "-q", "-f", "desired-state=running", "shop");

await copyFile(new URL("../../docs/examples/shop.yml", import.meta.url), `${lab.scratch}/shop.yml`);
await setPassword("first");

test("a stack deploys in dependency order, is listed, and serves requests", async () => {
  assert.match(await lab.run("stack", "deploy", "--plan", ...FILE), /\+ service shop_migrate \(after shop_db\)\n/);
  assert.equal(await lab.run("stack", "ls", "--format", "{{.Name}}"), "");
  const lines = (await lab.run("stack", "deploy", "-q", ...FILE)).split("\n");
  const first = ["network shop_default", "secret shop_db_password", "service shop_db", "service shop_migrate"];
  assert.deepEqual(
    lines.slice(0, 4),
    first.map((title) => `Creating ${title}`),
  );
  assert.equal(await lab.run("stack", "ls"), "NAME      SERVICES\nshop      5\n");
  assert.equal(await lab.run("stack", "services", "-f", "name=shop_web", "--format", "{{.Replicas}}", "shop"), "2/2\n");
  assert.equal(await lab.run("service", "logs", "--raw", "shop_migrate"), "3 orders\n");
  assert.notEqual(await lab.http("m1", `http://${lab.address("m1")}:8080/`), undefined);
});

test("redeploying the same file restarts nothing", async () => {
  const before = await running();
  assert.equal(await lab.run("stack", "diff", "--exit-code", ...FILE), "");
  assert.equal(await lab.run("stack", "deploy", ...FILE), "Stack shop is up to date\n");
  assert.equal(await running(), before);
});

test("a failed migration restores the old password and shows its output", async () => {
  await setPassword("second");
  assert.equal((await lab.tsswarm("m1", ["stack", "diff", "--exit-code", ...FILE])).code, 2);
  const { code, stdout, stderr } = await lab.tsswarm("m1", ["stack", "deploy", ...FILE], { env: { TABLE: "none" } });
  assert.equal(code, 1);
  assert.match(stdout, /^Rolling back service shop_db$/m);
  assert.match(stderr, /404 Not Found\nstack shop was rolled back: service shop_migrate: /);
  assert.equal((await lab.tsswarm("m1", ["stack", "wait", "shop"])).code, 1);
  assert.equal(await lab.run("exec", "shop_db.1", "cat", "/run/secrets/db_password"), "first");
  await setPassword("first");
  assert.equal(await lab.run("stack", "diff", ...FILE), "");
});

test("the script in the client's guide deploys with the packed package, and reports a rollback", async () => {
  const run = async (program: string, args: readonly string[], variables = {}): Promise<string> => {
    const env = { HOME: lab.scratch, PATH: process.env["PATH"], npm_config_update_notifier: "false", ...variables };
    return (await promisify(execFile)(program, args, { cwd: lab.scratch, env, timeout: 120_000 })).stdout;
  };
  const page = await readFile(`${ROOT}/docs/guide/client.md`, "utf8");
  await writeFile(`${lab.scratch}/deploy.mts`, /```ts\n(.*?)```/s.exec(page)?.[1] ?? "");
  await writeFile(`${lab.scratch}/package.json`, "{}");
  const tarball = await run(process.execPath, [`${ROOT}/deploy/packaging/client/main.ts`, "--out", "."]);
  await run("npm", ["install", "--offline", "--no-audit", tarball.trim()]);
  const host = `host=unix://${labNodePaths(lab.lab.name, "m1").socket}`;
  await run("node_modules/.bin/tsswarm", ["context", "create", "prod", "--docker", host]);
  const deploy = (variables: object): Promise<string> => run(process.execPath, ["deploy.mts"], variables);

  await assert.rejects(deploy({ TABLE: "none" }), { code: 1, stderr: /404 Not Found\n.*stack shop was rolled back/ });
  assert.match(await deploy({ RELEASE: "2" }), /^shop_web .*\nDeployed\n$/ms);
  const images = await lab.run("service", "ps", "-f", "desired-state=running", "--format", "{{.Image}}", "shop_web");
  assert.equal(images, "tsswarm/demo:2\n".repeat(2));
  assert.match(await deploy({ RELEASE: "2" }), /Up to date\n$/);
});

test("a removed stack leaves its volume and nothing else", async () => {
  assert.match(
    await lab.run("stack", "rm", "shop"),
    /Removing secret shop_db_password\nRemoving network shop_default\n$/,
  );
  for (const noun of ["service", "network", "secret"]) assert.doesNotMatch(await lab.run(noun, "ls"), /shop/);
  assert.match(await lab.run("volume", "ls"), /shop_data/);
  assert.deepEqual(await lab.tsswarm("m1", ["stack", "rm", "shop"]), {
    code: 0,
    stdout: "",
    stderr: "Nothing found in stack: shop\n",
  });
});
