// `system upgrade` under traffic. The manager has the archive, and the worker the Debian package and the database.
// The tests build on each other in order.

import assert from "node:assert/strict";
import { test } from "node:test";
import { bootCluster } from "./support/maintenance.ts";
import { tasksOf } from "./support/tasks.ts";

const cluster = await bootCluster({ formats: ["archive", "deb"] });
const { manager, last: worker, rows } = cluster;

async function tasks(): Promise<readonly string[]> {
  return [...(await tasksOf(manager, "web")), ...(await tasksOf(manager, "db"))].map(({ ID }) => ID);
}

/** No request or insert may fail, and no task may be replaced. */
async function upgrade(flags: string, expected: RegExp): Promise<void> {
  const before = await tasks();
  await cluster.underTraffic([manager, worker], async () =>
    assert.match(await cluster.run(`system upgrade --monitor 5s ${flags}`), expected),
  );
  assert.deepEqual(rows.failures.splice(0), []);
  assert.deepEqual(await tasks(), before);
}

test("both nodes are upgraded, and finish by themselves", async () => {
  await upgrade(`${cluster.build(2)} ${cluster.previous} --backup backup --finish-after 5s`, /exit 0$/);
  await cluster.assertSettledAt(2);
});

for (const [fault, patch, reason] of [
  ["cannot start containers", "cp /bin/false dist/build/tsswarm-shim", /n2: a test container failed/],
  ["cannot lead", `sed -i 's/"this manager is now the leader"/process.exit(1)/' dist/*.js`, /n1: /],
  ["crashes", "echo 'throw new Error()' > dist/tsswarmd.js", /n2: .*the daemon failed to start/],
] as const)
  test(`a package that ${fault} is rolled back`, async () => {
    const expected = new RegExp(`was rolled back: node ${reason.source}.*\nexit 1$`);
    await upgrade(`${cluster.build(3, patch)} --no-backup --force --timeout 4m`, expected);
    await cluster.assertSettledAt(2);
  });
