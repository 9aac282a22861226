// Starts `service run --at` during each long operation, and each long operation during it.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { createControl } from "../../../../manager/control/create-control.ts";
import { CONFLICTS } from "../../../../manager/operations/conflicts.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { hasReason } from "../../../../proto/base/errors.ts";
import { RunServiceRequest } from "../../../../proto/gen/one-off.ts";
import { StreamFrame } from "../../../../proto/gen/streams.ts";
import { OPERATION_KINDS, type OperationKind } from "../../../../proto/model/operation.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { syncScratchJobs } from "../../../support/clusters/scratch-jobs.ts";
import { OperationsCluster, SIDES, type Side } from "./operations-cluster.ts";
import { STARTS } from "./starts.ts";

type Source = "backup" | "snapshot";

const REJECTING: readonly OperationKind[] = ["restore", "failover"];

/** Only a plain volume is converted, and it has no snapshots. */
async function open(kind: OperationKind): Promise<{ cluster: OperationsCluster; source: Source }> {
  const isPlain = kind === "conversion";
  const cluster = await OperationsCluster.start(isPlain ? [SIDES.one] : []);
  // A time selects only among the backups that were taken of this data.
  cluster.backups = [];
  await STARTS.backup.request(cluster, SIDES.one, false);
  cluster.settle();
  return { cluster, source: isPlain ? "backup" : "snapshot" };
}

/** Returns the job's ID, once its task and its copy are assigned to a node. */
async function runAt(cluster: OperationsCluster, { home, name }: Side, source: Source): Promise<string> {
  const { deps } = cluster;
  const nowMs = deps.clock.now();
  const atMs = Math.max(...cluster.backups.map(({ createdAtMs }) => createdAtMs));
  const snapshots = source === "snapshot" ? [{ id: "0123456789ab", kind: "timed", createdAtMs: atMs }] : [];
  const history = {
    nowMs,
    snapshots,
    lineage: lineageOf(cluster.view.volumes.get(`${home}.${name}`) ?? assert.fail()),
  };
  const frame = StreamFrame.fromPartial({ frame: { $case: "volumes", value: { history } } });
  const clock = { ...systemClock, now: () => Math.max(nowMs, atMs) };
  const control = createControl({ ...deps, clock, streams: { connect: () => Readable.from([frame]) } });
  const earlier = { at: { time: { $case: "agoMs", value: 0 } }, withNetworks: true } as const;
  const request = RunServiceRequest.create({ ref: `db-${name}`, args: ["psql"], earlier });
  const { jobId, sources } = await control.runService(request, LOCAL);
  assert.equal(sources[0]?.kind, source);
  await syncScratchJobs(cluster.store);
  await cluster.lead();
  return jobId;
}

function assertAssigned({ view }: OperationsCluster, jobId: string): void {
  const [task] = view.tasks.byService(jobId);
  assert.deepEqual([task?.desiredState, task?.status.state], [TaskState.RUNNING, TaskState.ASSIGNED]);
  assert.equal(view.volumeJobs.byOwner(jobId)[0]?.nodeId, task?.nodeId);
}

for (const kind of OPERATION_KINDS) {
  const isRejected = REJECTING.includes(kind);

  test(`service run --at ${isRejected ? "on the same volume's snapshot is rejected" : "runs"} during ${kind}`, async () => {
    assert.equal(CONFLICTS["run-at"][kind].verdict, isRejected ? "rejected" : "runs");
    const { cluster, source } = await open(kind);
    await STARTS[kind].request(cluster, SIDES.one, false);
    await cluster.lead();
    await cluster.control.getOperation({ ref: `${kind}-` }, LOCAL);
    if (isRejected) {
      await assert.rejects(runAt(cluster, SIDES.one, source), (error) => hasReason(error, "operation-running"));
      assertAssigned(cluster, await runAt(cluster, SIDES.two, source));
    }
    assertAssigned(cluster, await runAt(cluster, SIDES.one, isRejected ? "backup" : source));
  });

  // A reboot waits for every job on its node.
  test(`${kind} ${kind === "reboot" ? "waits" : "proceeds"} during service run --at`, async () => {
    const { cluster, source } = await open(kind);
    const jobId = await runAt(cluster, SIDES.one, source);
    const start = STARTS[kind];
    await start.request(cluster, SIDES.one, false);
    await cluster.lead();
    assert.equal(start.errorOf?.(cluster, SIDES.one) ?? "", "");
    assert.equal(start.proceeds?.(cluster, SIDES.one) ?? true, kind !== "reboot");
    assertAssigned(cluster, jobId);
  });
}
