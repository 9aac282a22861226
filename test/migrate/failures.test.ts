// A move that fails in either direction leaves the stacks where they were, with every row, and Docker's pipelines and
// tsswarm's volume moves do not break the way back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import {
  IS_DOCKER,
  STACKS,
  assertKeepsRows,
  assertNoTrace,
  assertRunsIn,
  dockerSpecs,
  migrate,
  tryMigrate,
} from "./support/checks.ts";
import { query, readRowIds } from "./support/database.ts";
import { startLoad } from "./support/load.ts";
import { deployStacks } from "./support/stacks.ts";
import { DOCKER_MANAGER, openSwarmLab } from "./support/swarm-lab.ts";

const swarm = await openSwarmLab({ name: "fail", docker: "28.5" });
const { lab } = swarm;
await deployStacks(swarm);
const specs = await dockerSpecs(swarm);
const docker = (...args: readonly string[]) => swarm.docker(DOCKER_MANAGER, ...args);

/** Adds a service to the stack that runs only if the test succeeds. */
function addPicky(condition: string) {
  const flags = "--name shop_picky --label com.docker.stack.namespace=shop --restart-delay 1s --stop-signal KILL";
  const bind = `type=bind,src=${lab.scratch}/seed,dst=/seed,readonly`;
  return docker(
    "service",
    "create",
    "--quiet",
    "--no-resolve-image",
    ...flags.split(" "),
    "--mount",
    bind,
    "shop/web:1",
    "sh",
    "-c",
    `${condition} && sleep 1000`,
  );
}

test("Docker's stack is restored, with the rows that tsswarm took, if a service does not become healthy", async () => {
  await addPicky(IS_DOCKER);
  const load = await startLoad(swarm);
  const { code, stderr, stdout } = await tryMigrate(swarm, "stack", "--timeout", "20s", ...STACKS);
  await load.untilWritable();
  const result = await load.stop();
  assert.equal(code, 1, stdout);
  assert.match(stderr, /the move has failed, and Docker runs edge, shop again: .*shop_picky/);
  assert.match(stdout, /Copying shop_data while tsswarm runs/);
  assert.deepEqual(result.failures, []);
  await assertKeepsRows(swarm, result);
  await docker("service", "rm", "shop_picky");
  await assertRunsIn(swarm, "docker");
  await assertNoTrace(swarm);
  assert.deepEqual(await dockerSpecs(swarm), specs);
});

test("a node that is down, or a different secret, stops the move before anything stops", async () => {
  await lab.tsswarm("m1", ["secret", "create", "edge_key", "-"], { input: "other" });
  assert.match((await tryMigrate(swarm, "stack", ...STACKS)).stderr, /secret edge_key differs from Docker's/);
  await lab.run("secret", "rm", "edge_key");
  await assertNoTrace(swarm);
  await lab.stop("w2");
  await eventually(
    async () => /w2 .*Down/.test(await lab.run("node", "ls")) || undefined,
    () => "w2 is down",
  );
  assert.match(await migrate(swarm, "plan"), /cannot move yet[^]*host w2: its tsswarm node is down/);
  assert.match((await tryMigrate(swarm, "stack", ...STACKS)).stderr, /host w2: its tsswarm node is down/);
  await lab.start("w2");
  await eventually(
    async () => /w2 .*Ready/.test(await lab.run("node", "ls")) || undefined,
    () => "w2 is ready",
  );
  await assertRunsIn(swarm, "docker");
});

test("tsswarm's stack is restored, with its later settings, if Docker's does not become healthy", async () => {
  await addPicky(`! { ${IS_DOCKER} && test -e /seed/broken; }`);
  await migrate(swarm, "stack", ...STACKS);
  await lab.run("service", "update", "--quiet", "--label-add", "changed=true", "shop_db");
  await lab.on("m1", ["touch", `${lab.scratch}/seed/broken`]);
  const load = await startLoad(swarm);
  const { stderr } = await tryMigrate(swarm, "back", "--timeout", "20s", ...STACKS);
  await load.untilWritable();
  const result = await load.stop();
  assert.match(stderr, /shop_db was updated in tsswarm[^]*the move has failed, and tsswarm runs edge, shop again/);
  assert.deepEqual(result.failures, []);
  await assertKeepsRows(swarm, result);
  await assertRunsIn(swarm, "tsswarm");
  assert.match(await lab.run("service", "inspect", "shop_db"), /"changed": "true"/);
  await lab.on("m1", ["rm", `${lab.scratch}/seed/broken`]);
});

test("a service that is deployed to Docker again is reported, and stopped without touching tsswarm's", async () => {
  const before = await lab.run("service", "ps", "--quiet", "shop_picky", "shop_db");
  await docker("service", "rm", "shop_picky");
  await addPicky("true");
  assert.match(await migrate(swarm, "finish"), /edge, shop: moved, but Docker runs it again/);
  assert.match(await migrate(swarm, "plan"), /edge, shop: moved, but Docker runs it again/);
  await migrate(swarm, "stack", ...STACKS);
  await assertRunsIn(swarm, "tsswarm");
  assert.equal(await lab.run("service", "ps", "--quiet", "shop_picky", "shop_db"), before);
});

test("the data returns on the node that it has moved to, and replaces the stale volume there", async () => {
  const load = await startLoad(swarm);
  assert.equal((await lab.tsswarm("m1", ["volume", "move", "shop_data", "w1"])).code, 0);
  await lab.create("extra", "--mount", "src=shop_data,dst=/data,readonly", "--replicas", "0", "tsswarm/demo:1");
  assert.match((await tryMigrate(swarm, "back", ...STACKS)).stderr, /service extra belongs with the stack/);
  await lab.remove("extra");
  await docker("node", "update", "--availability", "pause", "w1");
  assert.match(
    (await tryMigrate(swarm, "back", ...STACKS)).stderr,
    /data of shop_db is on w1, where Docker would not start it/,
  );
  await docker("node", "update", "--availability", "active", "w1");
  assert.match(await migrate(swarm, "plan"), /^edge, shop: moved$/m);
  await load.untilWritable();
  await migrate(swarm, "back", ...STACKS);
  await load.untilWritable();
  await assertKeepsRows(swarm, await load.stop());
  assert.match(await swarm.docker("w1", "ps"), /shop_db/);
  await assertNoTrace(swarm);
});

test("a stack that was removed from tsswarm with its volume returns to Docker's own data", async () => {
  await migrate(swarm, "stack", ...STACKS);
  await query(swarm, "INSERT INTO ledger VALUES (1000000)");
  await lab.run("stack", "rm", "edge");
  await lab.run("stack", "rm", "shop");
  assert.match((await tryMigrate(swarm, "stack", ...STACKS)).stderr, /was then removed from tsswarm/);
  await eventually(
    async () => (await lab.tsswarm("w1", ["volume", "rm", "--local", "shop_data"])).code === 0 || undefined,
    () => "the volume is removed",
  );
  assert.match(await migrate(swarm, "back", ...STACKS), /tsswarm no longer has volume shop_data/);
  const rows = await readRowIds(swarm);
  assert.ok(rows.length > 0 && !rows.includes(1_000_000));
  await assertRunsIn(swarm, "docker");
  await assertNoTrace(swarm);
});
