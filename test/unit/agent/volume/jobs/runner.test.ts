// Tests the order in which a node runs volume jobs, what it reports, and which staged copies it keeps.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { JobResult, JobRun } from "../../../../../agent/volume/types.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { AssignmentChange_Action, AssignmentsMessage_Type } from "../../../../../proto/gen/dispatcher.ts";
import {
  ActivateWork,
  BackupWork,
  CopyWork,
  ReplicateWork,
  VolumeJob,
  VolumeJobAssignment,
  type VolumeJobReport,
  VolumeJobStatus,
  VolumeJobStatus_State,
} from "../../../../../proto/gen/volume-jobs.ts";
import { wrapDiskFullError } from "../../../../../proto/base/disk-full.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";
import { type JobNode, dialInMemory, jobNode } from "../../../../support/agent/volume-jobs.ts";

const { FAILED, RUNNING, SUCCEEDED } = VolumeJobStatus_State;
const ACTIVATE = { $case: "activate", value: ActivateWork.create() } as const;
const BACKUP = { $case: "backup", value: BackupWork.create() } as const;
const REPLICATE = { $case: "replicate", value: ReplicateWork.create() } as const;

type Started = JobRun & PromiseWithResolvers<JobResult>;

interface World extends JobNode {
  readonly clock: ManualClock;
  readonly started: Started[];
  readonly run: (id: string) => Started;
  readonly ids: () => Promise<readonly string[]>;
  /** Starts a session whose first `failures` calls fail. Returns the reports that it stores. */
  readonly session: (failures?: number) => VolumeJobReport[];
  readonly leave: () => Promise<void>;
}

function copy(fields: Partial<CopyWork> = {}): VolumeJob["work"] {
  return { $case: "copy", value: CopyWork.create(fields) };
}

function job(id: string, work: VolumeJob["work"], fields: Partial<VolumeJob> = {}): VolumeJob {
  return { ...VolumeJob.create({ id, volume: "data", nodeId: "n1" }), work, ...fields };
}

function world(t: TestContext): World {
  const clock = new ManualClock();
  const started: Started[] = [];
  const run = (each: JobRun): Promise<JobResult> => {
    const outcome = Promise.withResolvers<JobResult>();
    started.push({ ...each, ...outcome });
    return outcome.promise;
  };
  const node = jobNode({ run }, clock);
  const leave = node.jobs.join("n1", dialInMemory(node.jobs, "n1"));
  const over = new AbortController();
  t.after(async () => {
    over.abort(new Error("the test is over"));
    for (const { resolve } of started) resolve({});
    await leave();
    await settled();
    assert.equal(clock.pending, 0);
  });
  return {
    ...node,
    clock,
    started,
    leave,
    run: (id) =>
      defined(
        started.find((each) => each.job.id === id),
        id,
      ),
    ids: () => settled().then(() => started.map((each) => each.job.id)),
    session: (failures = 0) => {
      const stored: VolumeJobReport[] = [];
      let calls = 0;
      const reportVolumeJobs = ({ reports }: { readonly reports: readonly VolumeJobReport[] }): Promise<object> => {
        calls += 1;
        if (calls <= failures) return Promise.reject(new SwarmError("Unavailable", "no quorum"));
        stored.push(...reports);
        return Promise.resolve({});
      };
      node.jobs.report({ reportVolumeJobs }, "session", over.signal).catch(() => undefined);
      return stored;
    },
  };
}

test("a job runs once without a session, and its outcome is reported until a leader stores it", async (t) => {
  const w = world(t);
  const jobs = [job("a", BACKUP), job("b", ACTIVATE)];
  w.assign(jobs);
  await settled();
  w.run("a").resolve({ snapshotId: "abc" });
  w.run("b").reject(new Error("disk\nfull"));
  await settled();
  w.assign(jobs);
  const stored = w.session(1);
  await settled();
  assert.equal(stored.length, 0);
  await w.clock.advance(1_000);
  assert.deepEqual(
    stored.map(({ jobId, status }) => [jobId, status?.state, status?.snapshotId, status?.error]).sort(),
    [
      ["a", SUCCEEDED, "abc", ""],
      ["b", FAILED, "", "disk full"],
    ],
  );
  assert.equal(w.started.length, 2);
});

test("a job is confirmed only by a leader that still has it", async (t) => {
  const w = world(t);
  w.assign([job("a", BACKUP)]);
  await settled();
  const cutOff = assert.rejects(w.run("a").confirm(), { code: "DeadlineExceeded" });
  await w.clock.advance(60_000);
  await cutOff;
  const waiting = w.run("a").confirm();
  w.session(1);
  await w.clock.advance(3_000);
  await waiting;
  const reportVolumeJobs = (): Promise<object> => Promise.resolve({ hasRemovedJob: true });
  w.jobs.report({ reportVolumeJobs }, "next", AbortSignal.abort()).catch(() => undefined);
  await assert.rejects(w.run("a").confirm(), /the leader has removed the job/);
});

test("a failed job always has a reason, so that the leader does not go by words in its error", async (t) => {
  const w = world(t);
  w.assign([job("a", BACKUP), job("b", ACTIVATE)]);
  await settled();
  w.run("a").reject(wrapDiskFullError({ code: "ENOSPC" }, "/data"));
  w.run("b").reject(new SwarmError("Unavailable", "the transfer of volume team-space was interrupted"));
  await settled();
  const stored = w.session();
  await w.clock.advance(1_000);
  const codes = Object.fromEntries(stored.map(({ jobId, status }) => [jobId, status?.why?.code]));
  assert.deepEqual(codes, { a: "no-space", b: "other" });
});

test("a node runs neither finished jobs nor those for which it is the peer", async (t) => {
  const w = world(t);
  const status = VolumeJobStatus.create({ state: SUCCEEDED });
  w.assign([job("done", copy({ stagedId: "s" }), { status }), job("peer", copy(), { nodeId: "n2", peerNodeId: "n1" })]);
  assert.deepEqual(await w.ids(), []);
  assert.deepEqual(w.sweeps, [["s"]]);
});

test("progress is reported once a second, and less often for a job that has run for long", async (t) => {
  const w = world(t);
  const stored = w.session();
  w.assign([job("a", copy())]);
  await settled();
  let doneBytes = 0;
  const reportsIn = async (seconds: number): Promise<number> => {
    stored.length = 0;
    for (let step = 0; step < seconds * 2; step += 1) {
      w.run("a").progress({ doneBytes: (doneBytes += 1) });
      await w.clock.advance(500);
    }
    return stored.length;
  };
  assert.equal(await reportsIn(3), 3);
  assert.deepEqual(stored.at(-1)?.status, VolumeJobStatus.create({ state: RUNNING, doneBytes }));
  await w.clock.advance(3_600_000);
  assert.equal(await reportsIn(9), 1);
});

test("a removed job is aborted, reports nothing, and ends before the next job on its volume starts", async (t) => {
  const w = world(t);
  const stored = w.session();
  w.assign([job("old", copy({ stagedId: "s" }))]);
  await settled();
  w.assign([job("next", ACTIVATE), job("other", ACTIVATE, { volume: "logs" })]);
  assert.deepEqual(await w.ids(), ["old", "other"]);
  assert.equal(w.run("old").signal.aborted, true);
  assert.deepEqual(w.sweeps, [["s"]], "its staged copy is kept while it may be writing");
  w.run("old").reject(new Error("killed"));
  assert.deepEqual(await w.ids(), ["old", "other", "next"]);
  assert.deepEqual(w.sweeps, [["s"], []]);
  assert.deepEqual(stored, []);
});

test("replication and backups, even a backup that is slow to stop, do not delay other jobs", async (t) => {
  const w = world(t);
  w.assign([job("replicate", REPLICATE), job("backup", BACKUP)]);
  await settled();
  w.assign([job("replicate", REPLICATE), job("activate", ACTIVATE), job("second backup", BACKUP)]);
  assert.deepEqual((await w.ids()).toSorted(), ["activate", "backup", "replicate"]);
});

test("four copies run at a time, and neither a final copy nor an activation waits for them", async (t) => {
  const w = world(t);
  const copies = ["1", "2", "3", "4", "5"].map((id) => job(id, copy(), { volume: id }));
  w.assign([...copies, job("final", copy({ final: true })), job("activate", ACTIVATE)]);
  assert.deepEqual((await w.ids()).toSorted(), ["1", "2", "3", "4", "activate", "final"]);
  w.run("2").resolve({});
  assert.equal((await w.ids()).at(-1), "5");
});

test("a job that the leader has failed is aborted, and runs again if a leader has it as unfinished", async (t) => {
  const w = world(t);
  w.assign([job("a", REPLICATE)]);
  await settled();
  w.assign([job("a", REPLICATE, { status: VolumeJobStatus.create({ state: FAILED }) })]);
  assert.equal(w.run("a").signal.aborted, true);
  w.run("a").resolve({});
  w.assign([job("a", REPLICATE)]);
  assert.deepEqual(await w.ids(), ["a", "a"]);
});

test("staged copies are swept only after an assignment, and those awaiting activation are kept", async (t) => {
  const w = world(t);
  await settled();
  assert.deepEqual(w.sweeps, []);
  w.assign([job("a", copy({ stagedId: "x" })), job("b", copy({ stagedId: "y" }))]);
  await settled();
  for (const { resolve } of w.started) resolve({});
  await settled();
  const { REMOVE, UPDATE } = AssignmentChange_Action;
  const removed = (id: string): VolumeJobAssignment => VolumeJobAssignment.create({ job: { id } });
  w.jobs.take({
    type: AssignmentsMessage_Type.INCREMENTAL,
    changes: [
      ...["a", "b"].map((id) => ({ action: REMOVE, item: { $case: "volumeJob", value: removed(id) } }) as const),
      { action: UPDATE, item: { $case: "stagedIds", value: { ids: ["y"] } } },
    ],
  });
  assert.deepEqual(w.sweeps, [["x", "y"], ["y"]]);
});

test("stopping the daemon neither fails a job nor deletes its staged copy", async (t) => {
  const w = world(t);
  const stored = w.session();
  w.assign([job("a", copy({ stagedId: "s" }))]);
  await settled();
  const leaving = w.leave();
  w.run("a").reject(w.run("a").signal.reason);
  await leaving;
  w.assign([]);
  await settled();
  assert.deepEqual([stored, w.sweeps], [[], [["s"]]]);
});

test("connecting fails with the reason why the peer does not listen", async (t) => {
  const w = world(t);
  w.assign([job("a", copy(), { peerNodeId: "n2" })], { peerName: "w2", peerProblem: "its port is taken" });
  await settled();
  const failed = assert.rejects(w.run("a").connect(), { message: "cannot copy from node w2: its port is taken" });
  await w.clock.advance(20_000);
  await failed;
});
