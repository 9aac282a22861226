// The audit log alone says who changed what, on any node and through any interface.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "audit", managers: 2, workers: 1 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const IMAGE = "tsswarm/demo:1";
const FORMAT = "{{.User}}|{{.Node}}|{{.Action}}|{{.Target}}|{{.Detail}}";

async function audit(...filters: string[]): Promise<string[]> {
  const lines = await lab.run("audit", "--format", FORMAT, ...filters.flatMap((filter) => ["-f", filter]));
  return lines.split("\n").filter((line) => line !== "");
}

async function as(node: string, line: string, env: Record<string, string>): Promise<void> {
  const unset = "TSSWARM_CONTEXT_DATA" in env ? ["-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT"] : [];
  const { code, stderr } = await lab.on(node, ["env", ...unset, `${BIN_DIR}/tsswarm`, ...line.split(" ")], { env });
  assert.equal(code, 0, `${line}: ${stderr}`);
}

test("a join names the new node", async () => {
  const id = (await run("node inspect -f {{.ID}} w1")).trim();
  assert.match((await audit(`target=${id}`)).join(), /^somebody at \S+\|\|create\|node \w+\|$/);
});

test("a deployer's changes and sign-in are recorded once each, without values", async () => {
  const context = await run(`user create --role deployer --stack shop --endpoint ${lab.address("m2")} ci`);
  const ci = (line: string) => as("w1", line, { TSSWARM_CONTEXT_DATA: context });
  const file = `${lab.scratch}/stack.yml`;
  for (const value of ["hush-1", "hush-2"]) {
    writeFileSync(file, `services: { web: { image: "${IMAGE}", init: true, environment: { TOKEN: ${value} } } }\n`);
    await ci(`stack deploy -c ${file} shop`);
  }
  await ci("service scale -d shop_web=0");
  await ci("stack rm shop");
  assert.deepEqual(await audit("user=ci"), [
    "ci|m2|sign-in|context|",
    "ci||deploy|stack shop|",
    "ci||create|network shop_default|",
    "ci||create|service shop_web|",
    "ci||deploy|stack shop|",
    "ci||update|service shop_web|changed task.container.env",
    "ci||update|service shop_web|replicas 1 -> 0, changed mode.replicated.replicas",
    "ci||remove|stack shop|",
    "ci||create|trash shop|",
    "ci||remove|service shop_web|",
    "ci||remove|network shop_default|",
  ]);
  await run("user update --allow-add port=80 ci");
  await run("user create --role viewer vera");
  await run("user rm ci");
  assert.deepEqual(await audit("target=ci"), [
    "root|m1|create|user ci|role deployer",
    "root|m1|update|user ci|changed allow",
    "root|m1|remove|user ci|",
  ]);
});

test("changes of a worker and operations on the cluster name the account that ran sudo", async () => {
  const alice = (node: string, line: string) => as(node, line, { SUDO_USER: "alice" });
  writeFileSync(`${lab.scratch}/passphrase`, "correct horse battery staple");
  await alice("w1", "volume create notes");
  await alice("w1", "volume rm notes");
  await alice("m2", "node update --availability pause w1");
  await alice("m2", "swarm join-token --rotate worker");
  await alice("m2", "swarm ca --rotate-user-ca");
  await alice("m2", `system backup --passphrase-file ${lab.scratch}/passphrase -o ${lab.scratch}/state`);
  assert.deepEqual(
    (await audit("user=alice")).map((line) => line.replace("alice (as root)|", "")),
    [
      "w1|create|volume notes|",
      "w1|destroy|volume notes|",
      "m2|update|node w1|availability active -> pause, changed availability",
      "m2|update|cluster default|changed root_ca.join_token_worker",
      "m2|update|user CA|",
      "m2|update|user vera|changed credentials",
      "m2|backup|cluster|",
    ],
  );
});

test("a restarted manager repeats no entry, and has the changes that others took", async () => {
  const own = () => lab.run("--node", "m1", "audit", "--format", FORMAT);
  const before = await own();
  assert.match(before, /^alice \(as root\)\|m2\|update\|node w1\|availability active -> pause/m);
  await lab.kill("m1");
  await lab.start("m1");
  await run("node ls");
  assert.equal(await own(), before);
});
