// Releases that take their data back on real nodes, and the time that their snapshots add to a deploy.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "../compose/support/project.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "rewind", workers: 1 });

/** The migration writes its version as the schema, and then exits with `code`. */
function release(version: number, code = 0): Readonly<Record<string, string>> {
  const common = `
    image: tsswarm/demo:1
    stop_grace_period: 0s`;
  const deploy = (node: string): string => `
    deploy:
      placement: { constraints: [node.role==${node}] }
      update_config: { monitor: 1s }
      rollback_config: { monitor: 1s }`;
  const text = `
services:
  db:${common}${deploy("worker")}
    volumes: ["data:/data", "plain:/plain"]
  migrate:${common}
    command: [sh, -c, "echo ${version} > /data/schema; exit ${code}"]
    volumes: ["data:/data"]
    depends_on: [db]
  web:${common}${deploy("manager")}
    volumes: ["./site:/site"]
    environment: { VERSION: "${version}" }
    depends_on: { migrate: { condition: service_completed_successfully } }
volumes:
  data: { driver_opts: { size: 128M } }
  dir.site: { driver_opts: { size: 128M } }
  plain: {}`;
  return { "compose.yml": text };
}

const project = new Project(lab, "shop", { ...release(1), "site/page": "old" });
const write = (row: string): Promise<string> => project.exec("db", `echo ${row} | tee -a /data/rows /plain/rows`);

/** The code's version, the schema's, and the rows. */
async function state(): Promise<string> {
  const version = await project.exec("web", "echo $VERSION");
  return `${version}${await project.exec("db", "cat /data/schema /data/rows")}`.trim().replaceAll("\n", " ");
}

await project.useDeployer();
await project.run("up");
await write("first");

test("a release's snapshots take under a second, and its rollback returns code and data", async (t) => {
  project.write({ ...release(2), "site/page": "new" });
  const since = String(Date.now() / 1_000);
  await project.run("up");
  const lines = await lab.run("events", "--since", since, "--until", "now", "--format", "json");
  const events = lines
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as { Type: string; timeNano: number });
  const firstMs = (type: string): number => (events.find(({ Type }) => Type === type)?.timeNano ?? NaN) / 1e6;
  // From the deploy's acceptance to its first change of a service.
  const addedMs = firstMs("revision") - firstMs("stack");
  t.diagnostic(`the snapshots on two nodes added ${Math.round(addedMs)} ms`);
  assert.ok(addedMs < 1_000, `${addedMs} ms`);
  await write("second");
  await project.exec("web", "echo edited >> /site/page");
  assert.equal(await state(), "2 2 first second");
  assert.match(await lab.run("releases", "shop"), /\n2 .* 2 volumes /);

  const kept = await project.tsswarm(["rollback", "--with-data", "--yes", "--keep", "site"]);
  assert.match(kept.stderr, /cannot keep "site": --with-data restores all of volume shop_dir\.site/);
  const refused = await project.tsswarm(["rollback", "--with-data"]);
  assert.match(refused.stderr, /shop_data: all since [^]*shop_plain: it is a plain volume[^]*add --yes/);
  assert.deepEqual([refused.code, await state()], [1, "2 2 first second"]);
  await project.run("rollback", "--with-data", "--yes");
  assert.equal(await state(), "1 1 first");
  assert.equal(await project.exec("db", "cat /plain/rows"), "first\nsecond\n");
  assert.equal(await project.exec("web", "cat /site/page"), "old");
  await eventually(async () => (await lab.run("trash", "ls")).includes("shop_data") || undefined);
});

test("after two failed migrations, the data returns to before the first, although the leader restarts", async () => {
  await write("third");
  for (const version of [3, 4]) {
    project.write({ ...release(version, 1), "site/page": "old" });
    const { code, stderr } = await project.tsswarm(["up"]);
    assert.match(stderr, /was rolled back[^]*"tsswarm rollback --with-data shop"/);
    assert.equal(code, 1);
  }
  assert.equal(await state(), "1 4 first third");
  await project.run("rollback", "--with-data", "--yes", "--detach");
  await lab.kill("m1");
  await lab.start("m1");
  await lab.run("stack", "wait", "shop");
  assert.equal(await state(), "1 1 first third");
});
