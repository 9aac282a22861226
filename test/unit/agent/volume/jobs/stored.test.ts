// Tests which volume jobs a restarted daemon runs and serves before a leader has sent it any.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { JobStore } from "../../../../../agent/volume/jobs/assigned.ts";
import { StoredJobs } from "../../../../../agent/volume/jobs/stored.ts";
import type { CopyState } from "../../../../../agent/volume/record.ts";
import type { JobRun } from "../../../../../agent/volume/types.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { LeaseWork, ReplicateWork, VolumeJob, VolumeJobAssignment } from "../../../../../proto/gen/volume-jobs.ts";
import { dialInMemory, jobNode } from "../../../../support/agent/volume-jobs.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";

function job(id: string, work: VolumeJob["work"]): VolumeJob {
  return { ...VolumeJob.create({ id, volume: "data", nodeId: "standby", peerNodeId: "home" }), work };
}

const others = [{ name: "uploads", epoch: 1 }];
const LEASE = job("lease", { $case: "lease", value: LeaseWork.create({ epoch: 3, others }) });
const REPLICATE = job("replicate", { $case: "replicate", value: ReplicateWork.create({ epoch: 3 }) });
const EXPIRE = job("expire", { $case: "expireLease", value: { leaseId: "lease", revokes: false } });
const RESIZE = job("resize", { $case: "resize", value: { capacityBytes: 1 } });

class Disk {
  readonly clock = new ManualClock();
  readonly path: string;
  readonly copies = new Map<string, Pick<CopyState, "epoch" | "state">>();
  heldLease = "";
  readonly #stop = new AbortController();

  constructor(t: TestContext, state: CopyState["state"] = "replica") {
    const dir = mkdtempSync(join(tmpdir(), "stored-jobs-"));
    this.path = join(dir, "volume-jobs.json");
    this.copies.set("data", { state, epoch: 3 }).set("uploads", { state, epoch: 1 });
    t.after(() => {
      this.#stop.abort();
      rmSync(dir, { recursive: true });
    });
  }

  /** The store of a new daemon. */
  open(): JobStore {
    const copyNamed = (name: string) => this.copies.get(name);
    const holdsLease = (id: string): boolean => id === this.heldLease;
    return new StoredJobs({ path: this.path, copyNamed, holdsLease, clock: this.clock, logger: silentLogger });
  }

  save(jobs: readonly VolumeJob[], { store = this.open(), nodeId = "standby" } = {}): Promise<unknown> {
    const assignments = jobs.map((each) => ({ ...VolumeJobAssignment.create({ peerAddr: "h:7946" }), job: each }));
    return store.save(assignments, { nodeId, signal: this.#stop.signal });
  }

  async resumed(nodeId = "standby"): Promise<readonly (string | undefined)[]> {
    return (await this.open().load({ nodeId, signal: this.#stop.signal })).map((each) => each.job?.id);
  }
}

test("stored jobs run with their peer's address until the leader's replace them, and no staged copy is swept", async (t) => {
  const disk = new Disk(t);
  await disk.save([LEASE, REPLICATE, RESIZE]);
  const runs: JobRun[] = [];
  let resumedAtStart: readonly unknown[] | undefined;
  const run = async (each: JobRun): Promise<object> => {
    runs.push(each);
    if (each.job.id === "lease") throw new Error("it failed");
    if (each.job.id === "resize") resumedAtStart = await disk.resumed();
    return aborted(each.signal).then(() => ({}));
  };
  const node = jobNode({ run }, disk.clock, disk.open());
  const leave = node.jobs.join("standby", dialInMemory(node.jobs, "standby"));
  await spinUntil(() => runs.length === 2);
  await settled();
  assert.deepEqual([runs.map(({ peerAddr }) => peerAddr), node.sweeps], [["h:7946", "h:7946"], []]);

  node.assign([REPLICATE, RESIZE]);
  await spinUntil(() => resumedAtStart !== undefined);
  assert.deepEqual([runs.length, runs[1]?.signal.aborted, resumedAtStart], [3, false, ["replicate"]]);
  await leave();
  assert.deepEqual(await disk.resumed(), ["replicate"]);
});

test("a standby resumes nothing for a copy that was promoted, replaced or removed", async (t) => {
  const disk = new Disk(t);
  await disk.save([LEASE, REPLICATE]);
  assert.deepEqual(await disk.resumed(), ["lease", "replicate"]);
  disk.copies.set("uploads", { state: "active", epoch: 2 });
  assert.deepEqual(await disk.resumed(), ["replicate"]);
  disk.copies.set("data", { state: "replica", epoch: 4 });
  assert.deepEqual(await disk.resumed(), []);
  disk.copies.clear();
  assert.deepEqual(await disk.resumed(), []);
});

test("a home serves a lease only while it holds it, and replication only from the current copy", async (t) => {
  const disk = new Disk(t, "active");
  await disk.save([LEASE, REPLICATE], { nodeId: "home" });
  assert.deepEqual(await disk.resumed("home"), ["replicate"]);
  disk.heldLease = "lease";
  assert.deepEqual(await disk.resumed("home"), ["lease", "replicate"]);
  disk.copies.set("data", { state: "retired", epoch: 3 });
  assert.deepEqual(await disk.resumed("home"), ["lease"]);
  assert.deepEqual(await disk.resumed("another node"), []);
});

test("a lease that is being expired is not stored, and a damaged file is ignored", async (t) => {
  const disk = new Disk(t);
  await disk.save([LEASE, REPLICATE, EXPIRE]);
  assert.deepEqual(await disk.resumed(), ["replicate"]);
  for (const text of ["", '{"nodeId":"standby"}', '{"version":2}']) {
    writeFileSync(disk.path, text);
    assert.deepEqual(await disk.resumed(), []);
  }
  await disk.save([RESIZE]);
  assert.ok(!existsSync(disk.path));
});

test("while nothing can be written, jobs that have ended are still forgotten, and the write is retried", async (t) => {
  const disk = new Disk(t);
  const store = disk.open();
  await disk.save([REPLICATE], { store });
  mkdirSync(`${disk.path}.tmp`);
  await disk.save([REPLICATE, LEASE], { store });
  assert.deepEqual(await disk.resumed(), ["replicate"]);
  await disk.save([LEASE], { store });
  assert.deepEqual(await disk.resumed(), []);
  rmSync(`${disk.path}.tmp`, { recursive: true });
  await disk.clock.advance(10_000);
  await spinUntil(() => existsSync(disk.path));
  assert.deepEqual(await disk.resumed(), ["lease"]);
});
