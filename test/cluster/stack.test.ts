// Deploys, redeploys, rolls back and removes the shop example from the docs, with the CLI and a real daemon.

import assert from "node:assert/strict";
import { copyFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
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
