// `system upgrade` under traffic. The manager has the archive, and the worker the Debian package and the database.
// The tests build on each other in order.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CANNOT_LEAD } from "../maintenance/support/packages.ts";
import { LINK_NODE, SLIM, bootCluster } from "./support/maintenance.ts";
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
    assert.match(await cluster.run(`system upgrade --monitor 5s --timeout 8m ${flags}`), expected),
  );
  assert.deepEqual(rows.failures.splice(0), []);
  assert.deepEqual(await tasks(), before);
}

const broken = (revision: number, patch: string): string =>
  `${cluster.build(revision, `${SLIM}; ${patch}`)} --no-backup --force`;

test("a package that cannot start containers is rolled back", async () => {
  const flags = `${broken(2, "cp /bin/false dist/build/tsswarm-shim")} ${cluster.previous}`;
  await upgrade(flags, /was rolled back: node n2: a test container failed.*\nexit 1$/);
  await cluster.assertSettledAt(1);
});

test("a package that crashes is rolled back", async () => {
  const flags = broken(3, "echo 'throw new Error()' > dist/tsswarmd.js");
  await upgrade(flags, /was rolled back: node n2: .*the daemon failed to start.*\nexit 1$/);
  await cluster.assertSettledAt(1);
});

test("the only manager goes back from a package that cannot lead, and the confirmed worker follows", async () => {
  const flags = broken(4, CANNOT_LEAD);
  await upgrade(flags, /n2: done.*was rolled back: node n1: .*\nexit 1$/s);
  await cluster.assertSettledAt(1);
});

test("both nodes are upgraded, and finish by themselves", async () => {
  await manager.must("echo sesame > /tmp/passphrase");
  await upgrade(
    `${cluster.build(5, LINK_NODE)} --backup backup --passphrase-file /tmp/passphrase --finish-after 5s`,
    /exit 0$/,
  );
  await cluster.assertSettledAt(5);
});
