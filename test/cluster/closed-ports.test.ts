// Published ports that no node can open. The daemons' own metrics port stands for any other program's.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "taken", workers: 1, metrics: true });

test("a command fails if another program has its new port on every node", async () => {
  const create = ["service", "create", "-q", "--name=closed", "--publish=9323:80", "--stop-grace-period=0s"];
  const created = await lab.tsswarm("m1", [...create, "tsswarm/demo:1"]);
  assert.equal(created.code, 1);
  assert.match(created.stderr, /port 9323\/tcp is already in use on m1, w1.*stop the program/);
  assert.equal(await lab.run("service", "ls", "-q", "--filter=name=closed"), "");

  const web = { image: "tsswarm/demo:1", ports: ["9323:80"], stop_grace_period: "0s" };
  writeFileSync(`${lab.scratch}/closed.yml`, JSON.stringify({ services: { web } }));
  const deployed = await lab.tsswarm("m1", ["stack", "deploy", "-c", `${lab.scratch}/closed.yml`, "closed"]);
  assert.equal(deployed.code, 1);
  assert.match(deployed.stderr, /stack closed was rolled back: .*port 9323\/tcp is already in use on every node/);
  assert.equal(await lab.run("service", "ls", "-q"), "");
});
