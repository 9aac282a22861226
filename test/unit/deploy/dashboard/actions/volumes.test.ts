// The actions on volumes against the leader's real passes: what they confirm, and what happens without the page.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { DaemonClient } from "../../../../../deploy/client/client.ts";
import type { ActionItem, Plan } from "../../../../../deploy/dashboard/api/actions.ts";
import type { VolumeAction } from "../../../../../deploy/dashboard/api/volumes.ts";
import { serveAction } from "../../../../../deploy/dashboard/server/actions/serve.ts";
import { withNewOrigin } from "../../../../../manager/mechanisms/volumes/origin.ts";
import { preconditionError } from "../../../../../proto/base/errors.ts";
import { VolumeRestore_Phase as Phase } from "../../../../../proto/gen/backups.ts";
import { VolumeJobStatus_State } from "../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { BackupCluster } from "../../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../../support/clusters/epoch-cluster.ts";

const volume = "data";
const backup = "00000001".padEnd(64, "f");
const RESTORE: VolumeAction = { kind: "volume-restore", volume, backup, from: "disk", node: "", as: "" };
const MOVE: VolumeAction = { kind: "volume-move", volume, from: "a", node: "b" };
const FAILOVER: VolumeAction = { kind: "volume-failover", volume, node: "b", force: true };

/** Service db runs on node a, and its volume has one backup and replicas on b and c. */
async function open(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.start("db", [replicated(volume, { replicas: "3" })]);
  await cluster.ok("backup data");
  return cluster;
}

function serve(cluster: BackupCluster, action: VolumeAction, token = ""): AsyncGenerator<ActionItem> {
  const client = { control: () => Promise.resolve(cluster.controlOf()) } as DaemonClient;
  const caller = { client, env: undefined, signal: new AbortController().signal };
  return serveAction(caller, { action: JSON.stringify(action), token, typedName: volume });
}

/** Runs the cluster until the stream ends, or until the page leaves after the item that `isLast` selects. */
async function follow(
  cluster: BackupCluster,
  stream: AsyncGenerator<ActionItem>,
  isLast?: (item: ActionItem) => boolean,
): Promise<ActionItem[]> {
  const items: ActionItem[] = [];
  const waiting = Symbol("waiting");
  const read = (async () => {
    for await (const item of stream) {
      items.push(item);
      if (isLast?.(item) === true) return;
    }
  })();
  while ((await Promise.race([read, sleep(5, waiting)])) === waiting) await cluster.pass(100);
  return items;
}

async function plan(cluster: BackupCluster, action: VolumeAction): Promise<Plan & { command: string }> {
  const [shown, last] = await follow(cluster, serve(cluster, action));
  assert.ok(shown?.type === "command" && last?.type === "plan", JSON.stringify(last));
  return { ...last.plan, command: shown.command };
}

async function outcome(cluster: BackupCluster, action: VolumeAction, token: string): Promise<string | undefined> {
  const last = (await follow(cluster, serve(cluster, action, token))).at(-1);
  if (last?.type !== "result") return last?.type;
  return "error" in last.result ? `${last.result.kind}: ${last.result.error.message}` : last.result.kind;
}

const nodesOf = (cluster: BackupCluster): string[] => cluster.running("db").map(({ nodeId }) => nodeId);

test("each action sends the requests of its command", async (t) => {
  const actions: readonly VolumeAction[] = [
    { kind: "volume-backup", volume, to: "disk", node: "a" },
    RESTORE,
    { ...RESTORE, as: "copy", node: "a" },
    MOVE,
    FAILOVER,
  ];
  for (const action of actions) {
    const cluster = await open(t);
    if (action === FAILOVER) cluster.lose("a");
    const { command, token } = await plan(cluster, action);
    const control = cluster.controlOf();
    const sent: unknown[] = [];
    const writes = (["startBackup", "restoreVolume", "moveVolume", "failoverVolume"] as const).map(
      (name) =>
        [
          name,
          (request: { dryRun?: boolean }, options: never) => {
            if (request.dryRun === true) return control[name](request as never, options);
            sent.push(request);
            return Promise.reject(preconditionError("recorded"));
          },
        ] as const,
    );
    cluster.controlOf = () => ({ ...control, ...Object.fromEntries(writes) });
    assert.equal(await outcome(cluster, action, token), "rejected: recorded");
    await cluster.fails(command.replace("tsswarm volume ", ""), /recorded/);
    assert.deepEqual(sent, [sent[0], sent[0]]);
  }
});

test("a restore uses the confirmed backup, and no other if that is gone", async (t) => {
  const cluster = await open(t);
  const { token } = await plan(cluster, RESTORE);
  await cluster.ok("backup data");
  assert.equal(await outcome(cluster, RESTORE, token), "done");
  assert.equal(cluster.view.volumeRestores.all()[0]?.snapshotId, backup);
  const again = await plan(cluster, RESTORE);
  cluster.backups.shift();
  assert.match(`${await outcome(cluster, RESTORE, again.token)}`, /^rejected: .* no such backup/);
});

test("a restore is planned again if the home is lost after the plan", async (t) => {
  const cluster = await open(t);
  const { token } = await plan(cluster, RESTORE);
  cluster.lose("a");
  assert.equal(await outcome(cluster, RESTORE, token), "plan");
  assert.match((await plan(cluster, RESTORE)).warnings.join(), /host-a is unavailable.*a failover loses less/);
});

test("a restore points to a newer replica if the home's data is missing, and is planned again", async (t) => {
  const cluster = await open(t);
  const { token } = await plan(cluster, RESTORE);
  for (const copy of cluster.view.volumes.byNode("a"))
    cluster.commit((tx) => tx.volumes.update({ ...copy, missing: true }));
  cluster.silent.add("a");
  assert.match((await plan(cluster, RESTORE)).warnings.join(), /^The replica on .* a failover loses less/);
  assert.equal(await outcome(cluster, RESTORE, token), "plan");
});

test("a restore to a chosen node that is down promises no other node", async (t) => {
  const cluster = await open(t);
  cluster.lose("a");
  assert.match(`${await outcome(cluster, { ...RESTORE, node: "a" }, "")}`, /^rejected: node host-a is unavailable/);
});

test("a restore warns of a backup of other data, which loses more than the later writes", async (t) => {
  const cluster = await open(t);
  assert.deepEqual((await plan(cluster, RESTORE)).warnings, []);
  for (const copy of cluster.view.volumes.byNode("a"))
    cluster.commit((tx) => tx.volumes.update(withNewOrigin(copy, cluster.nowMs)));
  assert.match((await plan(cluster, RESTORE)).warnings.join(), /another series/);
});

test("a restore has not finished while its task starts, and fails if that keeps crashing", async (t) => {
  const cluster = await open(t);
  const { token } = await plan(cluster, RESTORE);
  cluster.fate = () => TaskState.FAILED;
  assert.match(`${await outcome(cluster, RESTORE, token)}`, /^failed: volume data is restored, but task db\.1 failed/);
});

for (const phase of [Phase.COMPLETE, Phase.FAILED])
  test(`the service returns from a restore that reaches phase ${phase} after the page has left`, async (t) => {
    const cluster = await open(t);
    const { token } = await plan(cluster, RESTORE);
    cluster.silent.add("a");
    await follow(cluster, serve(cluster, RESTORE, token), (item) => item.type === "progress" && item.isAccepted);
    for (const job of cluster.view.volumeJobs.all()) {
      const status = { ...job.status, state: VolumeJobStatus_State.RUNNING, doneBytes: 1, changedAtMs: cluster.nowMs };
      cluster.commit((tx) => tx.volumeJobs.update({ ...job, status }));
    }
    await cluster.pass();
    assert.deepEqual(nodesOf(cluster), []);
    cluster.silent.clear();
    if (phase === Phase.FAILED) cluster.broken.set("a", "no space left on device");
    await cluster.pass(1_000);
    assert.deepEqual([cluster.view.volumeRestores.all()[0]?.phase, nodesOf(cluster)], [phase, ["a"]]);
  });

test("a failover promotes the confirmed replica although another is fresher, unless its data has changed", async (t) => {
  const cluster = await open(t);
  cluster.lose("a");
  const sync = (node: string, replicatedAtMs: number): void => {
    cluster.setDisk(`${node}.data`, { ...cluster.disks.get(`${node}.data`), replicatedAtMs });
    cluster.reportVolumes(node);
  };
  const first = await plan(cluster, FAILOVER);
  sync("b", 1_000);
  assert.equal(await outcome(cluster, FAILOVER, first.token), "plan");
  const { loss, token, warnings } = await plan(cluster, FAILOVER);
  assert.match(`${loss?.text} ${warnings.join()}`, /1970-01-01T00:00:01Z.*host-c has a fresher replica/);
  assert.equal(await outcome(cluster, FAILOVER, token), "done");
  assert.equal(cluster.first("db").nodeId, "b");
});
