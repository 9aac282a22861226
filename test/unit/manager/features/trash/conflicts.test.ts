// The commands that return to earlier data are restores, so the conflict table's row and column for those apply. None
// is held up by a `service run --at`.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { hasReason } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { RunServiceRequest } from "../../../../../proto/gen/one-off.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { syncScratchJobs } from "../../../../support/clusters/scratch-jobs.ts";
import { Calls } from "./support/calls.ts";
import { ADMIN_ONLY, DESTRUCTIVE, PREPARATIONS, type Turn, replenish, write } from "./support/commands.ts";
import { Ledger } from "./support/ledger.ts";
import { NODES, UndoCluster } from "./support/undo-cluster.ts";

const VOLUME = "stage_data";
const RESTORES = ["restore --trash --overwrite", "restore --at", "rollback --with-data", "up --data-from"];

async function prepared(t: TestContext, command: string): Promise<Turn> {
  const cluster = await UndoCluster.open(t);
  cluster.prepare();
  const turn = { calls: new Calls(cluster, "stage", LOCAL), ledger: new Ledger(cluster), random: seededRandom(1) };
  for (const stack of ["shop", "stage"]) await replenish({ ...turn, calls: new Calls(cluster, stack, LOCAL) });
  const steps = command === "restore --trash --overwrite" ? [DESTRUCTIVE["restore --at"]] : PREPARATIONS[command];
  for (const step of steps ?? []) {
    await write(turn);
    await step?.(turn);
  }
  await write(turn);
  return turn;
}

function move({ calls: { cluster } }: Turn): Promise<unknown> {
  const nodeRef = NODES.find((id) => !cluster.disks.has(`${id}.${VOLUME}`)) ?? "";
  return cluster.api.moveVolume({ name: VOLUME, nodeRef, fromRef: "", dryRun: false }, LOCAL);
}

async function runAt({ calls: { cluster } }: Turn): Promise<string> {
  const earlier = { at: { time: { $case: "agoMs", value: 0 } }, withNetworks: true } as const;
  const request = RunServiceRequest.create({ ref: "stage_db", args: ["psql"], earlier });
  return (await cluster.api.runService(request, LOCAL)).jobId;
}

function isRestoring({ calls: { cluster } }: Turn): boolean {
  return cluster.view.volumeJobs.byVolume(VOLUME).some(({ work }) => work?.$case === "restore");
}

const isBlocked = (error: unknown): boolean => hasReason(error, "operation-running");

for (const name of RESTORES)
  test(`${name} and a move of its volume exclude each other`, async (t) => {
    const command = DESTRUCTIVE[name] ?? assert.fail();
    const turn = await prepared(t, name);
    const { cluster } = turn.calls;
    const attempts: Promise<void>[] = [];
    cluster.afterRun = () => {
      if (attempts.length === 0 && isRestoring(turn)) attempts.push(assert.rejects(move(turn), isBlocked));
    };
    await command(turn);
    assert.equal((await Promise.all(attempts)).length, 1);

    const other = await prepared(t, name);
    for (const id of NODES) other.calls.cluster.silent.add(id);
    await move(other);
    await assert.rejects(command(other), isBlocked);
  });

for (const name of RESTORES)
  test(`service run --at is rejected during ${name}`, async (t) => {
    const turn = await prepared(t, name);
    const { cluster } = turn.calls;
    const attempts: Promise<void>[] = [];
    cluster.afterRun = () => {
      if (attempts.length > 0 || !isRestoring(turn)) return;
      // Choosing a snapshot takes several steps, and the restore must not end meanwhile.
      for (const id of NODES) cluster.silent.add(id);
      attempts.push(assert.rejects(runAt(turn), isBlocked).finally(() => cluster.silent.clear()));
    };
    await DESTRUCTIVE[name]?.(turn);
    assert.equal((await Promise.all(attempts)).length, 1);
  });

for (const name of [...RESTORES, "down -v", "trash purge"]) {
  const endsRun = name === "rollback --with-data" || name === "down -v";
  test(`${name} succeeds during service run --at${endsRun ? ", and ends it" : ""}`, async (t) => {
    const turn = await prepared(t, name);
    const { cluster } = turn.calls;
    const jobId = await runAt(turn);
    cluster.jobEnd = ({ serviceId }) => (serviceId === jobId ? undefined : TaskState.COMPLETE);
    await syncScratchJobs(cluster.store);
    await cluster.pass();
    assert.deepEqual([cluster.running(jobId).length, cluster.view.volumeJobs.byOwner(jobId).length], [1, 1]);
    await (DESTRUCTIVE[name] ?? ADMIN_ONLY[name] ?? assert.fail())(turn);
    assert.equal(cluster.running(jobId).length, endsRun ? 0 : 1);
  });
}
