// A single-use join token on real daemons.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "tokens", workers: 1 });

test("a single-use token survives a join that fails after it was used, and then admits no other node", async () => {
  const file = `${labNodePaths(lab.lab.name, "w1").stateDir}/token`;
  await writeFile(file, await lab.run("swarm", "join-token", "-q", "manager", "--uses", "1", "--label", "zone=a"));
  const join = (...flags: readonly string[]): ReturnType<typeof lab.tsswarm> =>
    lab.tsswarm("w1", ["swarm", "join", "--token-file", file, ...flags, `${lab.address("m1")}:2377`]);
  const uses = (): Promise<string> => lab.run("swarm", "token", "ls", "--format", "{{.Uses}}");
  await lab.tsswarm("w1", ["swarm", "leave"]);
  // Nothing listens on the advertised port, which the leader finds out after it has issued the certificate.
  const failed = await join("--listen-addr", "0.0.0.0:2377", "--advertise-addr", `${lab.address("w1")}:2399`);
  assert.match(failed.stderr, /the leader cannot reach this node/);
  assert.equal(await uses(), "1/1\n");
  const joined = await join();
  assert.equal(joined.stdout, "This node joined a swarm as a manager.\n", joined.stderr);
  assert.equal(await uses(), "1/1\n");
  assert.equal((await lab.run("node", "ls", "-q", "--filter", "node.label=zone=a")).trim().split("\n").length, 1);
  assert.equal((await lab.tsswarm("w1", ["swarm", "leave", "--force"])).code, 0);
  assert.match((await join()).stderr, /join token \w+ is used up \(1 of 1 uses\)/);
});
