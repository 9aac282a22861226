// Users' connections to a follower's cluster port, and through it to a worker: who is recorded, and when they end.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";

const lab = await openTestLab({ name: "gate", managers: 2, workers: 1 });
const IMAGE = "tsswarm/demo:1";
const env = { TSSWARM_HOST: `unix://${lab.scratch}/absent.sock`, TSSWARM_CONFIG_DIR: `${lab.scratch}/config` };

/** Runs the CLI on m2, so that it stays connected when m2 is cut off. */
function as(user: string, command: string): Promise<Ran> {
  return lab.tsswarm("m2", ["--context", user, ...command.split(" ")], { env });
}

async function addUser(name: string, role: string): Promise<void> {
  const file = JSON.parse(await lab.run("user", "create", name, "--role", role)) as object;
  const input = JSON.stringify({ ...file, endpoints: [`tcp://${lab.address("m2")}:2377`] });
  assert.equal((await lab.tsswarm("m2", ["context", "import", name, "-"], { env, input })).code, 0);
}

/** Resolves once the user is attached to a new container on w1. `ended` settles when their CLI exits. */
async function attached(user: string): Promise<{ readonly ended: Promise<Ran> }> {
  const ended = as(user, `--node w1 run --name ${user} ${IMAGE} sleep 600`);
  let early: Ran | undefined;
  void ended.then((ran) => (early = ran));
  await eventually(
    async () => early ?? ((await lab.tsswarm("w1", ["ps"])).stdout.includes(user) || undefined),
    () => `the container of ${user} runs`,
  );
  assert.equal(early, undefined);
  return { ended };
}

await Promise.all([addUser("ann", "admin"), addUser("bob", "admin"), addUser("eve", "viewer")]);

test("a worker records the admin who reached it, and a viewer cannot reach it", async () => {
  assert.equal((await as("ann", "--node w1 volume create data")).stdout, "data\n");
  assert.match(
    (await lab.tsswarm("w1", ["events", "--since", "1h", "--until", "0s"])).stdout,
    /create data .*by=ann \(user\)/,
  );
  assert.match((await as("eve", "--node w1 volume ls")).stderr, /user eve \(viewer\) may not run `--node NODE`/);
  assert.match((await as("ann", "--node w1 swarm leave")).stderr, /run it on the node itself/);
});

test("an admin gets the response to their own demotion, and their stream to a worker ends", async () => {
  const { ended } = await attached("ann");
  const demoted = await as("ann", "user update --role viewer ann");
  const demotedMs = performance.now();
  assert.equal(demoted.code, 0, demoted.stderr);
  assert.notEqual((await ended).code, 0);
  assert.ok(performance.now() - demotedMs < 2_000);
  await lab.run("user", "rm", "ann");
  assert.match((await as("ann", "node ls")).stderr, /user was removed/);
});

test("a manager that is cut off closes its users' connections", async () => {
  const ended = as("eve", "events --since 1h");
  assert.equal((await as("bob", "node ls")).code, 0);
  assert.equal((await as("eve", "node ls")).code, 0);
  await lab.cut("m2", "both");
  const { code, stdout } = await ended;
  assert.match(stdout, /node create/);
  assert.notEqual(code, 0);
});
