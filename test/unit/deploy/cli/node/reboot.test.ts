// `node reboot` against a scripted daemon: its plan, its exit status and its flags.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  MaintenanceStep_State as Step,
  Maintenance_State,
  StartRebootResponse,
} from "../../../../../proto/gen/maintenance.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

test("the plan shows downtime, and a skipped node is a failure", async () => {
  const steps = [
    { nodeId: "1", nodeName: "w1" },
    { nodeId: "2", nodeName: "w2", state: Step.SKIPPED, message: "it is down" },
  ];
  const response = StartRebootResponse.create({
    maintenance: { reboot: {}, steps, state: Maintenance_State.COMPLETED },
    effects: [{ nodeId: "1", text: "service db", downtimeKey: "db" }],
  });
  const control = {
    startReboot: () => Promise.resolve(response),
    getMaintenance: () => Promise.resolve({ ...response, warnings: [] }),
  };
  const { code, err, out } = await runCommand(["node", "reboot", "--all", "--allow-downtime"], { control });
  assert.match(out, /^w1 +yes +service db\nw2 +no +skipped: it is down$/m);
  assert.match(err, /skipped w2/);
  assert.equal(code, 1);
});

test("contradictory flags are rejected before any call", async () => {
  for (const [flags, expected] of [
    ["--cancel w1", /take no nodes/],
    ["--cancel --plan", /cannot be used with|conflict/],
    ["--all --format json", /needs --status/],
    ["--all --monitor 0s", /longer than 0/],
  ] as const)
    assert.match((await runCommand(["node", "reboot", ...flags.split(" ")], {})).err, expected);
});
