// Manual and automatic replacements of a manager while daemons are killed or locked. The simulation covers every step.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { untilMembers, untilPrints } from "./support/managers.ts";

const LIST = ["node", "ls", "--format={{.Hostname}} {{.Status}} {{.ManagerStatus}}."];

const lab = await openTestLab({ name: "swap", managers: 3, workers: 2, heartbeatPeriodMs: 1_000 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));

test("a drained manager that joins beside a dead one can fail, and votes once that one is demoted", async () => {
  await lab.powerOff("m3");
  await lab.tsswarm("w1", ["swarm", "leave"]);
  await run("node rm --force w1");
  await untilPrints(lab, ["m1", ...LIST], /m3 Down Unreachable/);
  const token = (await run("swarm join-token -q manager")).trim();
  const joined = await lab.tsswarm("w1", [
    "swarm",
    "join",
    "--availability=drain",
    `--token=${token}`,
    `${lab.address("m1")}:2377`,
  ]);
  assert.equal(joined.code, 0, joined.stderr);
  await untilPrints(lab, ["w1", ...LIST], /w1 Ready Reachable/);
  await untilMembers(lab, "m1 m2 m3 (w1)");
  await lab.kill("w1");
  await run("swarm update --router-constraint-add node.hostname!=w1");
  await lab.start("w1");
  await run("node demote m3");
  await untilMembers(lab, "m1 m2 w1");
});

test("a locked manager is not replaced, and a dead one is, although the leader and the new manager are killed", async () => {
  const input = /SWMKEY\S+/.exec(await run("swarm update --autolock"))?.[0] ?? assert.fail("no unlock key");
  const restart = async (node: string): Promise<void> => {
    await lab.start(node);
    // The new manager may not have its lock yet.
    await lab.tsswarm(node, ["swarm", "unlock"], { input });
  };
  await lab.kill("w1");
  await lab.start("w1");
  await untilPrints(lab, ["m1", ...LIST], /w1 Down .*locked/i);
  await run("node update --label-add trusted=true w2");
  await run("swarm update --managers 3 --manager-constraint-add node.labels.trusted==true --manager-replace-after 1s");
  await untilPrints(lab, ["m1", "info"], /manager w1 is down, but it is only locked/);
  const leader = /(\w+) Ready Leader/.exec(await lab.run(...LIST))?.[1] ?? "";
  await lab.powerOff("w1");
  await untilPrints(lab, ["m1", "info"], /w2 (is being|was) promoted/);
  await lab.kill("w2");
  await lab.kill(leader);
  await restart(leader);
  await untilPrints(lab, ["m1", "node", "update", "--label-add=quorum=kept", "m1"], /^m1\n$/);
  await restart("w2");
  await untilMembers(lab, "m1 m2 w2");
  await untilPrints(lab, ["w2", "alert", "ls", "--format=json"], /w2 now needs the unlock key/);
});
