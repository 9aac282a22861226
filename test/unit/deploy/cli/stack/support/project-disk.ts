// Gives a fake cluster's directory volumes real files, which the node's own code fills, compares and changes. All nodes
// share the one disk.

import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { LocalVolumes } from "../../../../../../agent/volume/local.ts";
import { answerQuery } from "../../../../../../agent/volume/sent/compare.ts";
import { settleHandler } from "../../../../../../agent/volume/sent/settle-job.ts";
import { systemClock as clock } from "../../../../../../proto/base/clock.ts";
import { errorText, notFound } from "../../../../../../proto/base/errors.ts";
import { silentLogger as logger } from "../../../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../../../proto/base/random.ts";
import type { Mount, MountedImage } from "../../../../../../proto/gen/specs.ts";
import type { StreamFrame } from "../../../../../../proto/gen/streams.ts";
import { VolumeJobStatus_State as JobState } from "../../../../../../proto/gen/volume-jobs.ts";
import type { DirectoryQuery } from "../../../../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../../../../proto/model/task/state.ts";
import { DIRECTORY_LABEL, SEED_LABEL, changedAtOf } from "../../../../../../proto/model/volume/directory.ts";
import { isFinished } from "../../../../../../proto/model/volume/jobs.ts";
import type { FakeCluster } from "../../../../../support/clusters/fake-cluster.ts";

const { signal } = new AbortController();

export class ProjectDisk {
  /** Called when a task with a directory starts, once its volumes are ready. */
  onStart: (task: NormalizedTask) => void = () => undefined;
  /** The digests of the seeds that no node has any more. */
  readonly lost: Set<string> = new Set();
  readonly #dir: string;
  readonly #running = new Set<string>();
  readonly #started = new Set<string>();
  readonly #volumes: LocalVolumes;
  #opened: Promise<void> | undefined;

  constructor(dir: string) {
    this.#dir = dir;
    this.#volumes = new LocalVolumes({ dir: join(dir, "volumes"), clock, random, logger });
  }

  dirOf(volume: string): string {
    return this.#volumes.dirOf(volume);
  }

  contentOf(volume: string): string {
    return this.#volumes.get(volume).labels[SEED_LABEL] ?? "";
  }

  store(digest: string, input: Buffer): void {
    mkdirSync(join(this.#dir, digest.slice(-8)), { recursive: true });
    execFileSync("tar", ["xp", "--numeric-owner", "-C", join(this.#dir, digest.slice(-8))], { input });
  }

  answer(query: DirectoryQuery): AsyncIterable<StreamFrame> {
    const fetchSeed = (seed: MountedImage) =>
      this.lost.has(seed.digest) ? Promise.reject(notFound("no node has it")) : Promise.resolve(this.#layers(seed));
    return answerQuery({ volumes: this.#volumes, clock, fetchSeed }, query, signal);
  }

  /** Does what the nodes would do with the cluster's current tasks and jobs. */
  async follow(fake: FakeCluster): Promise<void> {
    for (const id of this.#running)
      if (isTerminal(fake.view.tasks.get(id)?.status.state ?? TaskState.SHUTDOWN) && this.#running.delete(id))
        await this.#volumes.forget(id, signal);
    for (const task of fake.view.tasks.all()) {
      const mounts = task.spec.container.mounts.filter(({ volumeLabels }) => DIRECTORY_LABEL in volumeLabels);
      const isStarting = [TaskState.STARTING, TaskState.RUNNING].includes(task.status.state);
      if (mounts.length > 0 && isStarting && !this.#started.has(task.id)) await this.#start(fake, task, mounts);
    }
    for (const job of fake.view.volumeJobs.all()) {
      const work = job.work?.$case === "settle" && !isFinished(job) ? job.work.value : undefined;
      if (work === undefined || (work.undo && this.#volumes.runsWithChange(job.volume, work.change?.atMs ?? 0)))
        continue;
      const handler = settleHandler({ clock, volumes: this.#volumes });
      const error = await handler.run({ job, signal } as never).then(() => "", errorText);
      const status = { ...job.status, error, state: error === "" ? JobState.SUCCEEDED : JobState.FAILED };
      fake.commit((tx) => tx.volumeJobs.update({ ...job, status }));
    }
    for (const record of this.#volumes.named())
      for (const copy of fake.view.volumes.byName(record.name)) {
        const { [DIRECTORY_LABEL]: path = "", [SEED_LABEL]: content = "" } = record.labels;
        const directory = { path, content, changedAtMs: changedAtOf(record) || undefined };
        if (copy.directory?.content !== content || copy.directory.changedAtMs !== directory.changedAtMs)
          fake.commit((tx) => tx.volumes.update({ ...copy, stack: "shop", directory }));
      }
  }

  async #start(fake: FakeCluster, task: NormalizedTask, mounts: readonly Mount[]): Promise<void> {
    await (this.#opened ??= this.#volumes.open());
    this.#started.add(task.id);
    this.#running.add(task.id);
    const uses = mounts.map(({ filesChange: change, source: name, target, volumeLabels: labels, volumeSeed }) => {
      const seed = volumeSeed && { ...volumeSeed, layers: this.#layers(volumeSeed) };
      return { name, target, labels, change, seed, driver: "", options: {}, image: undefined };
    });
    try {
      await this.#volumes.hold({ containerId: task.id, task: task.serviceName, uses }, signal);
    } catch (error) {
      const status = { ...task.status, state: TaskState.FAILED, error: errorText(error) };
      fake.commit((tx) => tx.tasks.update({ ...task, status }));
      return;
    }
    this.onStart(task);
  }

  #layers({ digest }: MountedImage): readonly string[] {
    return [join(this.#dir, digest.slice(-8))];
  }
}
