// Builds and deploys docs/examples/patroni unchanged, and disrupts it under writes. After each test, the cluster must be
// complete again, and every member must have every acknowledged row.

import assert from "node:assert/strict";
import { before, test } from "node:test";
import { errorText } from "../../proto/base/errors.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Machines } from "./support/machines.ts";
import { debianArchive } from "./support/patroni-base.ts";
import { PatroniCluster } from "./support/patroni-cluster.ts";
import { Writers } from "./support/patroni-writers.ts";
import type { Member } from "./support/peer-cluster.ts";

const archive = await debianArchive();
const machines = await Machines.open({ name: "patron", release: undefined, workers: 0 });
const { lab } = machines;
const cluster = new PatroniCluster(machines);
const writers = new Writers(machines);
let primary: Member;

async function verified(action: () => Promise<void>): Promise<void> {
  try {
    await action();
    await machines.untilHealthy();
    await writers.untilWriting(machines.names);
    primary = await cluster.untilComplete();
    const ids = writers.acknowledged();
    await cluster.untilAllHave(ids);
    console.log(`the primary is on ${primary.node}, and all members have ${ids.length} acknowledged rows`);
  } catch (error) {
    assert.fail(`${errorText(error)}\n\n${await cluster.describe()}`);
  }
}

function standbyNodes(): readonly string[] {
  return machines.names.filter((node) => node !== primary.node);
}

async function untilPromoted(): Promise<void> {
  const startMs = performance.now();
  await writers.untilWriting(standbyNodes());
  console.log(`all remaining clients write again after ${Math.round((performance.now() - startMs) / 1000)} s`);
}

before(() =>
  verified(async () => {
    await cluster.install(archive);
    await writers.start();
  }),
);

test("a new image replaces every member without losing a row", () =>
  verified(async () => {
    const old = new Set((await cluster.members()).map(({ containerId }) => containerId));
    await machines.run(["import", "--change", "ENV VERSION=2", archive, "tsswarm/debian:2"]);
    await cluster.deploy("tsswarm/debian:2");
    for (const { containerId } of await cluster.members()) assert.ok(!old.has(containerId));
  }));

test("a standby takes over when the primary's node loses power, and the old primary rejoins", () =>
  verified(async () => {
    await machines.powerOff([primary.node]);
    await untilPromoted();
    await machines.start(primary.node);
  }));

test("a standby takes over when the primary's node is partitioned, and the old primary rejoins", () =>
  verified(async () => {
    await lab.cut(primary.node, "both");
    await untilPromoted();
    assert.notEqual(await cluster.query(primary, "SELECT pg_is_in_recovery()"), "f");
    await lab.heal(primary.node);
  }));

test("a primary without standbys acknowledges nothing", () =>
  verified(async () => {
    await cluster.query(primary, "ALTER USER replicator NOLOGIN");
    await cluster.query(primary, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
    // Patroni has noticed the loss once the setting names no member.
    const blocked = `SELECT DISTINCT wait_event FROM pg_stat_activity
      WHERE wait_event = 'SyncRep' AND current_setting('synchronous_standby_names') = '*'`;
    await eventually(
      async () => ((await cluster.query(primary, blocked)) === "SyncRep" ? true : undefined),
      () => "commits wait for any standby",
    );
    await cluster.query(primary, "SET synchronous_commit = local; ALTER USER replicator LOGIN");
  }));

test("patronictl copies the database to a standby again", () =>
  verified(async () => {
    const { slot } = (await cluster.members()).find(({ node }) => node !== primary.node) ?? assert.fail("no standby");
    const reinit = ["patronictl", "reinit", "--force", "--wait", "main", `postgres-${slot}`];
    assert.match(await machines.run(["exec", "pg_postgres.1", ...reinit]), /Success/);
  }));
