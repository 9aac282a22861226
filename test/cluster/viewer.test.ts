// A viewer's commands and a user's authorship through a follower, with the errors of real containers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "./support/network-probes.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "viewer", managers: 2, workers: 0 });
const env = { TSSWARM_CONFIG_DIR: `${lab.scratch}/config` };

async function as(user: string, words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("m1", ["--context", user, ...words], { env });
  assert.equal(code, 0, `${words.join(" ")}: ${stderr}`);
  return stdout + stderr;
}

for (const role of ["admin", "viewer"]) {
  const file = JSON.parse(await lab.run("user", "create", role, "--role", role)) as object;
  const input = JSON.stringify({ ...file, endpoints: [`tcp://${lab.address("m2")}:2377`] });
  assert.equal((await lab.tsswarm("m1", ["context", "import", role, "-"], { env, input })).code, 0);
}

const EVENTS = ["events", "--since", "1", "--until", "now"];

test("events name the user who changed the cluster or the node", async () => {
  await as("admin", ["volume", "create", "data"]);
  const failing = ["--restart-condition", "none", "-e", "KEY=LEAK", "--entrypoint", "LEAK", DEMO];
  await as("admin", ["service", "create", "-d", "--name", "web", ...failing]);
  const format = "{{.Type}} {{.Action}} {{.Actor.Attributes.by}}";
  const events = await as("admin", [...EVENTS, "--filter", "by=admin", "--format", format]);
  for (const type of ["volume", "service"]) assert.ok(events.includes(`${type} create admin (user)\n`), events);
});

test("commands that show an admin confidential values show a viewer placeholders", async () => {
  await lab.until((view) => view.tasks("web").find(({ status }) => status.error.includes("LEAK")));
  const commands = ["inspect web", "service ps --no-trunc web", "why web", "diff --since 1h --show-values"];
  for (const words of [...commands.map((line) => line.split(" ")), EVENTS]) {
    const [whole, masked] = await Promise.all([as("admin", words), as("viewer", words)]);
    assert.match(whole, /LEAK/);
    assert.doesNotMatch(masked, /LEAK/);
    assert.match(masked, /<hidden>/);
  }
  const token = await lab.tsswarm("m1", ["--context", "viewer", "swarm", "join-token", "worker"], { env });
  assert.deepEqual(
    [token.code, token.stderr],
    [1, "reading a join token requires the admin role: ask an admin to run `tsswarm swarm join-token`\n"],
  );
});
