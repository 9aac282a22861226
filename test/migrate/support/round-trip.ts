// Two stacks go over, back and over again under load, with a prune of Docker in between.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { labDir } from "../../../deploy/lab/lab.ts";
import { all } from "../../../deploy/migrate/hosts.ts";
import { runProgram } from "../../cluster/support/program.ts";
import type { DockerVersion } from "../../docker/support/dockerd.ts";
import {
  STACKS,
  assertKeepsRows,
  assertNoTrace,
  assertRunsIn,
  dockerSpecs,
  migrate,
  runUntil,
  tryMigrate,
} from "./checks.ts";
import { startLoad } from "./load.ts";
import { SECRETS, deployStacks } from "./stacks.ts";
import { NODES, openSwarmLab } from "./swarm-lab.ts";

export async function testRoundTrip(docker: DockerVersion): Promise<void> {
  const swarm = await openSwarmLab({ name: "trip", docker });
  const { lab } = swarm;
  await deployStacks(swarm);
  const specs = await dockerSpecs(swarm);

  test(`the plan for dockerd ${docker} changes nothing`, async () => {
    const plan = await migrate(swarm, "plan");
    assert.match(plan, /^edge, shop: can move with "tsswarm migrate stack edge shop"\n.* share network proxy/m);
    assert.match(plan, /^ +shop_db +stops first; pause of about \d+s/m);
    assert.match(plan, /^ +shop_web +no pause/m);
    assert.deepEqual(
      plan.match(/shop_data +\w+ +[\d.]+MB/g)?.map((row) => row.split(/ +/)[1]),
      ["w2"],
    );
    assert.match((await tryMigrate(swarm, "stack", "shop")).stderr, /run "tsswarm migrate stack edge shop"/);
    await assertNoTrace(swarm);
    assert.deepEqual(await dockerSpecs(swarm), specs);
  });

  test("the stacks go over, back and over again without losing a row or a request", async (t) => {
    const load = await startLoad(swarm);
    let output = await migrate(swarm, "stack", ...STACKS);
    await assertRunsIn(swarm, "tsswarm");
    assert.match(await lab.run("volume", "ls", "--cluster"), /^shop_data +w2 .* home$/m);
    await load.untilWritable();

    const images = () => Promise.all(NODES.map((node) => swarm.docker(node, "images", "--quiet", "shop/*")));
    const before = await images();
    await all(NODES, (node) => swarm.docker(node, "system", "prune", "--all", "--force", "--volumes"));
    if (docker !== "20.10") await swarm.docker("w2", "volume", "prune", "--all", "--force");
    assert.deepEqual(await images(), before);

    output += await migrate(swarm, "back", ...STACKS);
    assert.match(output, /earlier files are retained in \S+shop_data\/before-\w+ on w2/);
    await assertRunsIn(swarm, "docker");
    await assertNoTrace(swarm);
    assert.deepEqual(await dockerSpecs(swarm), specs);
    assert.equal(await swarm.docker("w1", "service", "ps", "--format", "{{.Node}}", "shop_db"), "w2\n", "one task");
    await load.untilWritable();

    // An SSH session breaks while the database is stopped.
    const { child, closed } = await runUntil(swarm, ["stack", ...STACKS], /^Stopping shop_db/m);
    for (const stream of [child.stdout, child.stderr]) stream.destroy();
    child.kill("SIGHUP");
    assert.deepEqual(await closed, [0, null]);
    await assertRunsIn(swarm, "tsswarm");
    await load.untilWritable();
    const result = await load.stop();
    t.diagnostic(
      `${result.requests} requests, ${result.acknowledged.length} rows, longest pause ${result.longestInsertGapMs} ms`,
    );
    assert.deepEqual(result.failures, []);
    await assertKeepsRows(swarm, result);
    assert.ok(!output.includes(SECRETS.shop_db_password));
  });

  test("secrets arrive intact, and are in no file of either cluster", async () => {
    const task = (await lab.run("service", "ps", "--quiet", "edge_proxy")).split("\n")[0] ?? "";
    const sum = await lab.run("exec", task, "sha256sum", "/run/secrets/edge_key");
    assert.equal(sum.split(" ")[0], createHash("sha256").update(SECRETS.edge_key).digest("hex"));
    const search = (dirs: readonly string[]) =>
      runProgram([
        "sh",
        "-c",
        'find "$@" -xdev -type f -print0 | xargs -0 grep -lF -e "$0"',
        SECRETS.shop_db_password,
        ...dirs,
      ]);
    assert.notEqual((await search([lab.scratch])).stdout, "");
    assert.equal((await search(NODES.map((node) => `${labDir(lab.lab.name)}/${node}`))).stdout, "");
  });

  test("finish deletes nothing, and its commands remove all of the stacks from Docker", async () => {
    // The prune of 20.10 has removed the stale copy.
    await swarm.docker("w1", "volume", "create", "shop_data");
    const text = await migrate(swarm, "finish");
    assert.match(await swarm.docker("w2", "volume", "ls"), /shop_data/);
    assert.match(text, /^Not moved:\n {2}Volumes:\n {4}shop_data on w1\n\n/m);
    await swarm.docker("w1", "volume", "rm", "shop_data");
    for (const [, node = "", lines = ""] of text.matchAll(/^ {2}On (\w+).*:\n((?: {4}docker .*\n)+)/gm))
      for (const line of lines.trim().split("\n")) await swarm.docker(node, ...line.trim().split(" ").slice(1));
    assert.equal(await swarm.docker("w1", "service", "ls", "--quiet"), "");
    for (const node of NODES)
      assert.equal(
        (await swarm.docker(node, "ps", "--quiet")) + (await swarm.docker(node, "volume", "ls", "--quiet")),
        "",
      );
    assert.match((await tryMigrate(swarm, "back", ...STACKS)).stderr, /removed from Docker, so there is no way back/);
    await lab.run(...(/tsswarm (config rm .*)/.exec(text)?.[1] ?? "").split(" "));
    assert.match(await migrate(swarm, "finish"), /^Docker runs nothing/m);
    await assertRunsIn(swarm, "tsswarm");
  });
}
