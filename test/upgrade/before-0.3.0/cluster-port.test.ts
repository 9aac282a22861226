// Nodes of the earlier release still join through a cluster port that also serves users, and --node says what to upgrade.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "port", before: "0.3.0", managers: 2, workers: 1 });
const { current, earlier, lab } = mixed;
const dialError = async (): Promise<string> => (await lab.tsswarm("m2", ["--node", "w1", "ps"])).stderr;

test("an earlier leader cannot relay a connection to a node", async () => {
  await mixed.upgrade("m2");
  await mixed.lead("m1");
  assert.match(await dialError(), /0\.3\.0 or later on the leader/);
});

test("an earlier worker joins a cluster with users, and cannot be reached with --node", async () => {
  await mixed.upgrade("m1");
  await earlier("w1", "swarm", "leave");
  await current("m1", "node", "rm", "--force", "w1");
  await current("m1", "user", "create", "ann", "--role", "viewer");
  const token = (await current("m1", "swarm", "join-token", "-q", "worker")).trim();
  await earlier("w1", "swarm", "join", "--token", token, `${lab.address("m1")}:2377`);
  assert.match(await current("m1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}"), /^w1 Ready$/m);
  assert.ok((await dialError()).includes(`node w1 runs tsswarm ${mixed.from.version}`));
});
