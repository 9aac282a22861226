// Kills `tsswarm migrate` in every phase, and reboots nodes in between. The same command or its opposite then finishes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import {
  STACKS,
  assertKeepsRows,
  assertNoTrace,
  assertRunsIn,
  dockerSpecs,
  killAt,
  migrate,
  tryMigrate,
} from "./support/checks.ts";
import { type LoadResult, startLoad } from "./support/load.ts";
import { deployStacks } from "./support/stacks.ts";
import { NODES, openSwarmLab } from "./support/swarm-lab.ts";

const swarm = await openSwarmLab({
  name: "kill",
  docker: process.env["TSSWARM_TEST_DOCKER"] === "20.10" ? "20.10" : "28.5",
});
await deployStacks(swarm);
const specs = await dockerSpecs(swarm);
const [OVER, BACK] = [
  ["stack", ...STACKS],
  ["back", ...STACKS],
];

/** The line that begins each phase, and how far into it the command is killed. */
const PREPARATION = [
  [/^Copying node labels/m, 1_000],
  [/^Copying images/m, 300],
] as const;
const PHASES = [
  [/^Copying shop_data/m, 100],
  [/^Stopping shop_db/m, 150],
  [/^Copying the last/m, 50],
  [/^Starting the services/m, 700],
  [/^Switching the ports/m, 500],
  [/^Stopping the remaining/m, 150],
] as const;

async function underLoad(run: () => Promise<void>): Promise<LoadResult> {
  const load = await startLoad(swarm);
  try {
    await run();
    await load.untilWritable();
  } catch (error) {
    await load.stop();
    throw error;
  }
  const result = await load.stop();
  await assertKeepsRows(swarm, result);
  return result;
}

test("a command that is killed in every phase in turn completes when it is repeated", async () => {
  const { failures } = await underLoad(async () => {
    for (const [line, delayMs] of [...PREPARATION, ...PHASES]) await killAt(swarm, OVER, line, delayMs);
    assert.match(await migrate(swarm, "plan"), /^edge, shop: partly moved; continue with/m);
    await migrate(swarm, ...OVER);
    await assertRunsIn(swarm, "tsswarm");
    for (const [line, delayMs] of PHASES) await killAt(swarm, BACK, line, delayMs);
    await migrate(swarm, ...BACK);
    await assertRunsIn(swarm, "docker");
  });
  assert.deepEqual(failures, []);
  await assertNoTrace(swarm);
});

for (const [line, delayMs] of [...PREPARATION, ...PHASES])
  test(`back undoes a move that was killed at ${line.source}`, async () => {
    const { failures } = await underLoad(async () => {
      await killAt(swarm, OVER, line, delayMs);
      await migrate(swarm, ...BACK);
      await assertRunsIn(swarm, "docker");
    });
    assert.deepEqual(failures, []);
    await assertNoTrace(swarm);
    assert.deepEqual(await dockerSpecs(swarm), specs);
  });

test("a second command is rejected while one runs", async () => {
  const moving = migrate(swarm, ...OVER);
  await eventually(
    async () => (await swarm.lab.run("config", "ls")).includes("tsswarm-migration") || undefined,
    () => "the move begins",
  );
  assert.match((await tryMigrate(swarm, ...BACK)).stderr, /another migrate command is running/);
  await moving;
});

for (const [line, delayMs] of PHASES)
  test(`stack undoes a return that was killed at ${line.source}`, async () => {
    const { failures } = await underLoad(async () => {
      await killAt(swarm, BACK, line, delayMs);
      await migrate(swarm, ...OVER);
      await assertRunsIn(swarm, "tsswarm");
    });
    assert.deepEqual(failures, []);
  });

for (const [words, line, engine] of [
  [BACK, /^Copying the last/m, "docker"],
  [OVER, /^Starting the services/m, "tsswarm"],
] as const)
  test(`${words[0]} completes after every node has rebooted at ${line.source}`, async () => {
    await underLoad(async () => {
      await killAt(swarm, words, line, 50);
      await Promise.all(NODES.map((node) => swarm.reboot(node)));
      await swarm.untilDockerNodesReady();
      await eventually(
        async () => (await swarm.lab.run("node", "ls")).match(/Ready/g)?.length === 3 || undefined,
        () => "the nodes are ready",
      );
      await migrate(swarm, ...words);
      await assertRunsIn(swarm, engine);
    });
  });
