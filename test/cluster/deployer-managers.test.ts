// A deployer gets the same images, tags and build limit through every manager.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "depmgr", managers: 2, workers: 0 });
const flags = ["--role", "deployer", "--stack", "shop", "--limit-builds", "1"];
const context = JSON.parse(await lab.run("user", "create", ...flags, "ci")) as {
  readonly endpoints: readonly string[];
};
const addressOf = async (node: string): Promise<string> =>
  (await lab.run("node", "inspect", "-f", "{{.Status.Addr}}", node)).trim();
const addresses = { m1: await addressOf("m1"), m2: await addressOf("m2") };
type Manager = keyof typeof addresses;

function attempt(manager: Manager, command: string, input?: string): Promise<Ran> {
  const endpoints = context.endpoints.filter((url) => new URL(url).hostname === addresses[manager]);
  const env = { TSSWARM_CONTEXT_DATA: JSON.stringify({ ...context, endpoints }) };
  const words = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...command.split(" ")];
  return lab.on("m1", words, { env, input });
}

async function ci(manager: Manager, command: string, input?: string): Promise<string> {
  const { code, stderr, stdout } = await attempt(manager, command, input);
  assert.equal(code, 0, stderr);
  return stdout.trim();
}

const source = (version: string): string => `FROM tsswarm/demo:1\nRUN echo ${version} >/version\n`;

test("the latest assignment of a tag counts on every manager, and so do its owner and its removal", async () => {
  const first = await ci("m1", "build -q -t shop-base -", source("1"));
  const list = "image ls --format {{.Repository}}:{{.ID}}:{{.Size}} shop-*";
  assert.equal(await ci("m2", list), await ci("m1", list));
  const untagged = await ci("m2", "build -q -", "FROM shop-base\nRUN grep 1 /version\n");
  await ci("m2", `image rm ${untagged}`);
  await ci("m2", "build -q -t shop-base -", source("2"));
  assert.match(await ci("m1", "image history --no-trunc shop-base"), /echo 2/);
  await ci("m1", "build -q -t shop-base -", source("1"));
  assert.equal(await ci("m2", "image inspect -f {{.Id}} shop-base"), first);
  await lab.run("image", "tag", "tsswarm/demo:1", "shop-tool");
  assert.match((await attempt("m2", "image tag shop-base shop-tool")).stderr, /belongs to an admin/);
  await ci("m2", "image rm shop-base");
  for (const node of ["m1", "m2"])
    assert.doesNotMatch((await lab.tsswarm(node, ["image", "ls", "-a"])).stdout, /shop-base|<none>/);
});

test("a preview shows whether the image changes, and the next deploy ignores it", async () => {
  const dir = `${lab.scratch}/app`;
  mkdirSync(dir);
  writeFileSync(`${dir}/stack.yml`, "services: {web: {build: ., image: shop-web, deploy: {replicas: 0}}}");
  writeFileSync(`${dir}/Dockerfile`, source("reviewed"));
  const stack = `-c ${dir}/stack.yml shop`;
  await ci("m1", `stack deploy --build ${stack}`);
  assert.equal(await ci("m1", `stack diff --build ${stack}`), "");
  writeFileSync(`${dir}/Dockerfile`, source("unreviewed"));
  assert.match(await ci("m1", `stack diff --build ${stack}`), /image/);
  assert.equal(await ci("m1", `stack diff ${stack}`), "");
  assert.match((await attempt("m2", "image rm shop-web")).stderr, /service shop_web needs it/);
  await ci("m2", `build -t shop-web ${dir}`);
  assert.match(await ci("m1", `stack diff ${stack}`), /image/);
});

test("the limit on builds covers both managers, and excluded managers get no pushed image", async () => {
  const slow = (manager: Manager): Promise<Ran> =>
    attempt(manager, "build --progress plain -", "FROM tsswarm/demo:1\nRUN sleep 3\n");
  const both = await Promise.all([slow("m1"), slow("m2")]);
  assert.deepEqual(
    both.map(({ code }) => code),
    [0, 0],
  );
  assert.equal(both.filter(({ stderr }) => stderr.includes("waiting for a build slot: user ci is at")).length, 1);
  await lab.run("user", "update", "--exclude-managers", "ci");
  assert.match(await ci("m2", "image push --to-nodes shop-web"), /on 0 of 0 nodes/);
});
