// x-tsswarm in stack files: merging, interpolation, printing and errors. test/parity compares each key with its flag.

import assert from "node:assert/strict";
import { test } from "node:test";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { Placement_Strategy } from "../../../../../proto/gen/specs.ts";
import { printedWeb, projectOf, shop, specOf, web } from "./support/project.ts";

const extension = (...lines: string[]) => ["x-tsswarm:", ...lines.map((line) => `  ${line}`)];

test("a later file replaces values, appends lists and can reset a key", () => {
  const files = {
    "compose.yml": web(
      ...extension("strategy: binpack", "min_available: 2", "affinity: service==a", "rebalance: auto"),
    ),
    "compose.2.yml": web(...extension("min_available: 0", "affinity: [service == a, service!=b]", "rebalance: !reset")),
  };
  const { minAvailable, rebalance, task } = specOf(files);
  assert.deepEqual(
    [task.placement.strategy, minAvailable, task.placement.affinities, rebalance],
    [Placement_Strategy.BINPACK, 0, ["service==a", "service!=b"], undefined],
  );
  assert.deepEqual(specOf(printProject(projectOf(files))), specOf(files));
});

test("stack config prints the values with variables filled in, or as written without interpolation", () => {
  const file = web(...extension("restart_max_delay: ${DELAY:-1m}", "min_available: 0", "platform: linux/$ARCH"));
  assert.deepEqual(printedWeb(file, { env: { ARCH: "arm64" } }), {
    "x-tsswarm": { min_available: 0, restart_max_delay: "1m", platform: ["linux/arm64"] },
  });
  assert.deepEqual(printedWeb(file, { interpolates: false }), {
    "x-tsswarm": { min_available: 0, restart_max_delay: "${DELAY:-1m}", platform: ["linux/$ARCH"] },
  });
});

test("x-tsswarm is no sign of a file for Compose", () => {
  const file = `version: "3.2"\n${web(...extension("min_available: '1'", "update_progress_deadline: 0", "platform: linux"))}`;
  assert.equal(projectOf(file).reading.composeOnly.first, undefined);
});

test("its keys take precedence over values derived from Compose's keys", () => {
  const slow = ["stop_grace_period: 10m", "platform: linux/amd64"];
  const { rollback, task, update } = specOf(
    web(...slow, ...extension("update_progress_deadline: 1m", "platform: linux/arm64")),
  );
  assert.deepEqual([update.progressDeadlineMs, rollback.progressDeadlineMs], [60_000, 1_200_000]);
  assert.deepEqual(task.placement.platforms, [{ os: "linux", architecture: "arm64" }]);
});

test("an error names the file, the line and the fix", () => {
  for (const [line, message] of [
    ["on-disconnect: keep", /Additional property on-disconnect is not allowed: did you mean on_disconnect\?$/],
    [
      "cron: x",
      /Additional property cron is not allowed: valid keys are affinity, allow_metadata, anonymous_volumes, autoscale, /,
    ],
    ["rebalance: yes", /invalid rebalance "yes": it must be off, auto, or auto=MOVES/],
    ["rebalance: auto=0", /for MOVES: it must be a whole number from 1 to 1000$/],
    ["on_disconnect: replace-after=9000h", /on_disconnect: it must be from 0s to 8760h0m0s$/],
    ["min_available: many", /invalid value "many" for min_available: it must be a whole number from 0 to 100000$/],
    ["restart_max_delay: 9000h", /restart_max_delay: it must be from 0s to 8760h0m0s$/],
    ["restart_max_delay:", /restart_max_delay must be a single value$/],
    ["schedule: 61 * * * *", /x-tsswarm\.schedule: invalid schedule "61 \* \* \* \*"/],
    ["schedule: */5 * * * *", /invalid YAML: put the schedule in quotes$/],
    ["schedule: * * * * *", /invalid YAML: put the schedule in quotes$/],
    ["schedule: @daily", /invalid YAML: put the schedule in quotes$/],
    ["schedule_time_zone: Mars", /it must be an IANA name/],
    ["schedule: '@daily'", /schedule can only be used with replicated-job or global-job mode$/],
    ["concurrency_policy: allow", /can only be used with a schedule: set one with the key schedule$/],
    ["max_concurrent: 2", /max_concurrent can only be used with replicated-job mode$/],
    ["network_addresses: {back: 10.0.0.9}", /not attached to network back: add it to the service's networks$/],
  ] as const) {
    const file = web(...extension("strategy: spread", line));
    assert.throws(() => shop(file), { message }, line);
    assert.throws(() => shop(file), { message: /^compose\.yml:6: / }, line);
  }
});
