// A deployer's preview goes with its volumes and images, also from a node that was down, and takes nothing else.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "expiry", workers: 1, heartbeatPeriodMs: 1_000 });
const GRANTS = ["--role", "deployer", "--stack", "pr-*", "--allow", "volume=fixtures"];
const env = { TSSWARM_CONTEXT_DATA: await lab.run("user", "create", ...GRANTS, "ci") };
const FILE = `${lab.scratch}/compose.yml`;
const web = { build: "app", stop_grace_period: "0s" };
const on = (node: string): object => ({ ...web, deploy: { placement: { constraints: [`node.hostname==${node}`] } } });
mkdirSync(`${lab.scratch}/app`);
writeFileSync(`${lab.scratch}/app/Dockerfile`, "FROM tsswarm/demo:1\nRUN echo built >/note\nVOLUME /cache\n");
const services = {
  web: { ...on("m1"), volumes: ["fixtures:/fixtures:ro", "held:/held", "./uploads:/uploads"] },
  db: { ...on("w1"), volumes: ["data:/data"] },
};
writeFileSync(FILE, JSON.stringify({ services, volumes: { data: {}, held: {}, fixtures: { external: true } } }));
await lab.run("volume", "create", "fixtures");

function attempt(...words: readonly string[]): Promise<Ran> {
  return lab.on("m1", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...words], { env });
}

async function ci(...words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await attempt(...words);
  assert.equal(code, 0, stderr);
  return stdout + stderr;
}

async function contents(node: string): Promise<readonly string[]> {
  const lists = await Promise.all(
    [
      ["volume", "ls", "-q"],
      ["image", "ls", "-aq"],
    ].map((words) => lab.tsswarm(node, words)),
  );
  return lists.flatMap(({ stdout }) => stdout.split("\n")).sort();
}

const before = { m1: await contents("m1"), w1: await contents("w1") };

test("a preview expires, and leaves the nodes as they were", async () => {
  assert.match(await ci("up", "-f", FILE, "-p", "pr-1", "--expires", "3d"), /Stack pr-1 expires 3d after this deploy/);
  assert.match(await ci("stack", "ls", "--expiring"), /^pr-1 +2 +3d +20/m);
  assert.ok((await contents("w1")).includes("pr-1_data"));
  await ci("up", "-f", FILE, "-p", "pr-1", "--expires", "1s");
  await untilPasses(async () => assert.doesNotMatch(await ci("stack", "ls", "--expiring"), /pr-1/));
  assert.deepEqual({ m1: await contents("m1"), w1: await contents("w1") }, before);
  assert.match(await lab.run("audit", "-f", "user=ci"), /expiry +stack pr-1 +expired/);
  assert.match(await ci("events", "--since", "5m", "--until", "0s", "-f", "type=expiry"), /expiry expired .*name=pr-1/);
  assert.match(await ci("stack", "expire", "pr-1"), /Nothing found/);
});

test("a build postpones the expiry before the deploy is sent, and a plan does not", async () => {
  const up = ["up", "-f", FILE, "-p", "pr-1", "--expires", "30m"];
  await ci(...up);
  const listed = await ci("stack", "ls", "--expiring");
  const dockerfile = `${lab.scratch}/app/Dockerfile`;
  const original = readFileSync(dockerfile);
  writeFileSync(dockerfile, "FROM tsswarm/demo:1\nRUN exit 7\n");
  try {
    // The listing shows whole seconds.
    await sleep(1_000);
    assert.match(await ci(...up, "--plan"), /Would build/);
    assert.equal(await ci("stack", "ls", "--expiring"), listed);
    assert.match((await attempt(...up)).stderr, /exit code: 7/);
    assert.notEqual(await ci("stack", "ls", "--expiring"), listed);
  } finally {
    writeFileSync(dockerfile, original);
  }
});

test("stack expire spares a container's volume, and a node that was down catches up", async () => {
  await ci("up", "-f", FILE, "-p", "pr-1", "--expires", "3d");
  await lab.run("container", "create", "-v", "pr-1_held:/held", "tsswarm/demo:1");
  await lab.kill("w1");
  assert.match(
    await ci("stack", "expire", "pr-1"),
    /nodes return: .*pr-1_data on w1\nvolumes that stay.*: pr-1_held on m1\n/,
  );
  await lab.start("w1");
  await untilPasses(async () => assert.deepEqual(await contents("w1"), before.w1));
  assert.match((await attempt("up", "-f", FILE, "-p", "pr-1", "--expires", "3d")).stderr, /still has volume pr-1_held/);
  assert.deepEqual(await contents("m1"), [...before.m1, "pr-1_held"].sort());
});

test("a preview of production's file does not start on production's volume, even after down", async () => {
  const file = `${lab.scratch}/shop.yml`;
  const db = { image: "tsswarm/demo:1", stop_grace_period: "0s", volumes: ["db:/db"] };
  writeFileSync(file, JSON.stringify({ services: { db }, volumes: { db: { name: "shop-db" } } }));
  const assertRefused = async (): Promise<void> => {
    for (const flags of [["pr-2", "--expires", "1h"], ["staging"]]) {
      const { code, stderr } = await lab.tsswarm("m1", ["up", "-f", file, "-p", ...flags]);
      assert.match(stderr, /volume shop-db belongs to stack shop/);
      assert.equal(code, 1);
    }
  };
  await lab.run("up", "-f", file, "-p", "shop");
  await assertRefused();
  await lab.run("down", "-p", "shop");
  await assertRefused();
});
