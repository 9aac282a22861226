// The anonymous volume of a creation that is undone is deleted also if its node reports it only afterwards.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { reportVolumes } from "../../../../../manager/mechanisms/dispatcher/volume-reports.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { ContainerStatus } from "../../../../../proto/gen/objects.ts";
import { VolumeJobStatus_State as JobState } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeReport } from "../../../../../proto/gen/volumes.ts";
import { mountedBy } from "../../../../../proto/model/volume/storage.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { BoundProject } from "./support/bound-project.ts";

/** Undoes the creation of a running service, whose node has not reported its volume. */
async function undone(t: TestContext, command: "stackDeploy" | "tryUp" = "tryUp", mode = "replicated") {
  const project = new BoundProject(t, { db: { deploy: { mode } } });
  project.imageVolumes = { paths: ["/data"] };
  const { control, fake } = project.cluster;
  assert.equal((await project[command]()).code, 0);
  const { id, meta } = project.cluster.service("shop_db");
  // The leader names a global service's volumes only once its tasks have reported them.
  const container = ContainerStatus.create({ anonymousVolumes: { paths: ["/data"] } });
  if (mode === "global")
    for (const each of fake.running(id))
      fake.commit((tx) => tx.tasks.update({ ...each, status: { ...each.status, container } }));
  fake.settle();
  const task = defined(fake.running(id)[0], "the task");
  const { nodeId } = task;
  const name = defined(mountedBy(task)[0], "the volume").replace(/\.0$/, `.${nodeId}`);
  await control.removeService({ ref: id, undoesCreate: true }, LOCAL);
  while (fake.run());
  const jobs = () => fake.view.volumeJobs.byVolume(name).filter((job) => job.nodeId === nodeId);
  return {
    fake,
    jobs,
    sinceMs: meta.createdAtMs,
    copy: () => fake.view.volumes.byName(name).find((copy) => copy.nodeId === nodeId),
    /** The creation times of the volumes that the node is told to delete. */
    removals: () => jobs().map(({ work }) => (work?.$case === "remove" ? work.value.createdAtMs : undefined)),
    report: async (createdAtMs?: number): Promise<void> => {
      const found = VolumeReport.create({ name, present: true, hasData: true, stack: "shop", createdAtMs });
      const volumes = createdAtMs === undefined ? [] : [found];
      await reportVolumes(fake.store, { sessionId: "", volumes, complete: { after: "", through: "" } }, () => nodeId);
      fake.settle();
    },
  };
}

for (const [command, mode] of [
  ["tryUp", "replicated"],
  ["stackDeploy", "replicated"],
  ["stackDeploy", "global"],
] as const)
  test(`a volume that is reported after the undo is deleted: ${command}, ${mode}`, async (t) => {
    const { copy, removals, report, sinceMs } = await undone(t, command, mode);
    assert.deepEqual(removals(), [], "a task that has not stopped may yet create the volume");
    await report();
    assert.deepEqual(removals(), [0]);
    await report(sinceMs + 1);
    assert.deepEqual([removals(), copy()?.homeOf], [[sinceMs + 1], []]);
  });

test("a volume that turns out to be older than the service stays", async (t) => {
  const { copy, fake, removals, report, sinceMs } = await undone(t);
  fake.settle();
  await report(sinceMs - 3_600_000);
  assert.deepEqual([removals(), copy()?.expiryId, copy()?.stale], [[], undefined, false]);
});

test("a volume that the node never created holds back no later task", async (t) => {
  const { copy, fake, jobs } = await undone(t);
  fake.settle();
  const job = defined(jobs()[0], "the job");
  fake.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, state: JobState.SUCCEEDED } }));
  fake.settle();
  assert.deepEqual([copy(), jobs()], [undefined, []]);
});
