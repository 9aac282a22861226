// Replicas and epochs on real nodes: a forced failover while the old task still runs, that node's return, and restores
// of a cluster state that is older than a move.

import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { QUICK, isAlive, running, startWithout } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { passphraseFlag } from "../cluster/support/passphrase.ts";

const lab = await openTestLab({ name: "fail", workers: 2, heartbeatPeriodMs: 1_000 });
const OPTIONS = "volume-opt=size=256m,volume-opt=replicas=2,volume-opt=replica-interval=10s";
const ON_WORKERS = ["--constraint", "node.role==worker", ...QUICK];

const rowsOf = ({ status }: NormalizedTask): string => `/proc/${status.container?.pid}/root/data/rows`;

/** Returns the volume's home and the other worker. */
async function nodesOf(volume: string): Promise<readonly [string, string]> {
  const home = await lab.run(
    "volume",
    "ls",
    "--cluster",
    "-f",
    `name=${volume}`,
    "-f",
    "status=home",
    "--format",
    "{{.Node}}",
  );
  return home.trim() === "w1" ? ["w1", "w2"] : ["w2", "w1"];
}

/** Waits until the volume's copies have these statuses, given as "NODE STATUS". */
async function untilListed(volume: string, ...expected: readonly string[]): Promise<void> {
  let listed = "";
  const matches = async (): Promise<true | undefined> => {
    listed = await lab.run("volume", "ls", "--cluster", "-f", `name=${volume}`, "--format", "{{.Node}} {{.Status}}");
    return listed.trim() === expected.toSorted().join("\n") || undefined;
  };
  await eventually(matches, () => `${expected.join(", ")}, but found ${listed}`, { stepMs: 500 });
}

/** Waits until a replica has everything that was written before this call. */
async function untilReplicated(): Promise<void> {
  const sinceMs = Date.now();
  const isFresh = async (): Promise<true | undefined> => {
    const elapsedMs = Date.now() - sinceMs;
    const age = /^(\d+)s$/m.exec(await lab.run("volume", "ls", "--cluster", "--format", "{{.ReplicaAge}}"))?.[1];
    return Number(age) * 1_000 < elapsedMs || undefined;
  };
  await eventually(isFresh, () => "a fresh replica", { stepMs: 1_000 });
}

test("a forced failover keeps the replicated rows, and the returning node stops its task and becomes the replica", async () => {
  await lab.create("db", ...ON_WORKERS, "--mount", `source=data,target=/data,${OPTIONS}`, "tsswarm/demo:1");
  const old = await running(lab, "db");
  const [first, second] = await nodesOf("data");
  appendFileSync(rowsOf(old), "replicated\n");
  await untilReplicated();
  assert.match((await lab.tsswarm("m1", ["volume", "failover", "data", "--force"])).stderr, /tsswarm volume move data/);

  await lab.kill(first);
  appendFileSync(rowsOf(old), "lost\n");
  await untilListed("data", `${first} node down`, `${second} replica`);
  const refused = await lab.tsswarm("m1", ["volume", "failover", "data"]);
  assert.match(refused.stdout, /Changes of the last \w+ would be lost/);
  assert.match(refused.stderr, /db\.1 may still be writing .* then add --force/);
  assert.match(await lab.run("volume", "failover", "data", "--force"), /is now the home of db/);
  const promoted = await running(lab, "db", old);
  assert.equal(readFileSync(rowsOf(promoted), "utf8"), "replicated\n");
  appendFileSync(rowsOf(promoted), "after\n");

  assert.ok(isAlive(old));
  await lab.start(first);
  await eventually(() => !isAlive(old) || undefined);
  await untilListed("data", `${first} replica`, `${second} home`);
  assert.equal((await running(lab, "db")).id, promoted.id);
  const mounted = await lab.tsswarm(first, ["run", "--rm", "-v", "data:/data", "tsswarm/demo:1", "true"]);
  assert.match(mounted.stderr, /only a replica/);

  await untilReplicated();
  await lab.powerOff(second);
  await untilListed("data", `${first} replica`, `${second} node down`);
  await lab.run("volume", "failover", "data", "--force");
  assert.equal(readFileSync(rowsOf(await running(lab, "db", promoted)), "utf8"), "replicated\nafter\n");
  await lab.start(second);
  await untilListed("data", `${first} home`, `${second} replica`);
});

test("after a restore of an older state, the home is the copy that a move made", async () => {
  await lab.create("app", ...ON_WORKERS, "--mount", "source=files,target=/data", "tsswarm/demo:1");
  const before = await running(lab, "app");
  const [source, target] = await nodesOf("files");
  appendFileSync(rowsOf(before), "before\n");
  const backup = `${lab.scratch}/state.backup`;
  await lab.run("system", "backup", "-o", backup, passphraseFlag(lab));
  await lab.run("volume", "move", "files", target);
  const moved = await running(lab, "app", before);
  appendFileSync(rowsOf(moved), "moved\n");

  await lab.kill("m1");
  await startWithout(lab, ["node", "manager"]);
  await lab.run("system", "restore", backup, passphraseFlag(lab));
  await untilListed("files", `${source} stale`, `${target} home`);
  await eventually(
    async () => (await lab.run("service", "ps", "-q", "--no-trunc", "app")).includes(moved.id) || undefined,
  );
  await lab.tsswarm("m1", ["system", "restore", "--apply"]);
  assert.equal((await running(lab, "app", before)).id, moved.id);

  await lab.run("service", "update", "-d", "--force", "app");
  const restarted = await eventually(async () => {
    const task = await running(lab, "app", moved);
    return task.id === before.id ? undefined : task;
  });
  assert.equal(readFileSync(rowsOf(restarted), "utf8"), "before\nmoved\n");
});
