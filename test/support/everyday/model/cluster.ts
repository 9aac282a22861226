// The leader's real passes and report handlers, with three modelled nodes that act and report after random delays.

import { reportHostPaths } from "../../../../manager/mechanisms/dispatcher/host-path-reports.ts";
import { reportVolumes } from "../../../../manager/mechanisms/dispatcher/volume-reports.ts";
import { defined } from "../../../../proto/base/assert.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { ContainerStatus, VolumeSupport } from "../../../../proto/gen/objects.ts";
import type { StreamFrame, StreamOpen } from "../../../../proto/gen/streams.ts";
import { VolumeJobStatus_State as JobState } from "../../../../proto/gen/volume-jobs.ts";
import { NodeVolume } from "../../../../proto/gen/volumes.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { VolumeCluster } from "../../clusters/volume-cluster.ts";
import type { Access } from "../testbed.ts";
import { Disk } from "./disk.ts";
import { ModelNode } from "./node.ts";

/** The probability that a node postpones something that it could do. */
const SLOWNESS = 0.3;

export class ModelCluster {
  readonly fake: VolumeCluster = new VolumeCluster();
  readonly journal: Access[] = [];
  readonly #nodes = new Map<string, ModelNode>();
  readonly #reported = new Map<string, string>();
  readonly #crashedReleases = new Set<string>();
  readonly #random: Random;

  constructor(random: Random) {
    const { fake } = this;
    this.#random = random;
    // Replicas may write together here, and the ledger checks the others.
    fake.afterRun = () => undefined;
    fake.createNetwork("ingress", { ingress: true });
    const network = new Map<string, string[]>();
    const about = { engineVersion: VERSION, volumeSupport: VolumeSupport.create({ btrfs: true, rsync: true }) };
    for (const { description, id } of fake.view.nodes.all()) {
      this.#nodes.set(id, new ModelNode(description.hostname, new Disk(network)));
      fake.changeNode(id, (node) => ({ ...node, description: { ...description, ...about } }));
    }
  }

  /** Returns false if only the passing of time can change anything. */
  async step(): Promise<boolean> {
    const { fake } = this;
    const { version } = fake.view;
    const due = [...this.#taskWork(), ...this.#jobWork(), ...this.#reportWork()];
    for (const work of due) if (this.#random.float() >= SLOWNESS) await work();
    for (const id of this.#nodes.keys()) await this.#reportPaths(id);
    // A leader reacts to a report before a client does.
    fake.run();
    return due.length > 0 || fake.view.version !== version;
  }

  /** Every task ends, as in a reboot. */
  unmountDisks(): void {
    for (const task of this.fake.view.tasks.all().filter(({ status }) => status.state === TaskState.RUNNING)) {
      this.journal.push(...this.#node(task.nodeId).access(task, "stop"));
      this.fake.report(task, TaskState.FAILED);
    }
    for (const { disk } of this.#nodes.values()) disk.isMounted = false;
  }

  mountDisks(): void {
    for (const { disk } of this.#nodes.values()) disk.isMounted = true;
  }

  /** Answers a manager's stream to a node. */
  *answer(nodeId: string, { kind, taskId }: StreamOpen): Generator<StreamFrame> {
    const node = this.#node(nodeId);
    if (kind?.$case === "run") {
      const task = defined(this.fake.view.tasks.get(taskId), "the one-off task");
      this.journal.push(...node.access(task, "run"));
      this.fake.report(task, TaskState.COMPLETE);
    } else if (kind?.$case === "volumes") {
      const volumes = [...node.disk.volumes].map(([name, { rows, seed }]) =>
        NodeVolume.create({ name, file: { content: seed, changed: rows.length > 1, replacedAtMs: 0 } }),
      );
      yield { frame: { $case: "volumes", value: { volumes, drivers: { names: [] } } } };
    } else throw new Error(`a modelled node has no ${kind?.$case} stream`);
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }

  *#taskWork(): Generator<() => unknown> {
    for (const task of this.fake.view.tasks.all()) {
      const { desiredState, nodeId, spec, status } = task;
      if (status.state < TaskState.ASSIGNED) continue;
      const node = this.#node(nodeId);
      node.keepVolumes(task);
      if (isTerminal(status.state)) continue;
      if (!wantsToRun(desiredState)) yield () => this.#stop(task);
      else if (status.state < TaskState.READY) yield () => this.#prepare(task);
      else if (desiredState === TaskState.READY) continue;
      else if (status.state === TaskState.READY) yield () => this.fake.report(task, TaskState.STARTING);
      // A one-off command waits for its client.
      else if (status.state === TaskState.STARTING && spec.oneOff === undefined) yield () => this.#start(task);
    }
  }

  #prepare(task: NormalizedTask): void {
    const error = isPlaceholder(task) ? "" : this.#node(task.nodeId).prepare(task);
    this.fake.report(task, error === "" ? TaskState.READY : TaskState.REJECTED, error);
  }

  #start(task: NormalizedTask): void {
    const node = this.#node(task.nodeId);
    const bad = task.spec.container.env.find((entry) => entry.startsWith("RELEASE=bad"));
    const crashes = bad !== undefined && !this.#crashedReleases.has(bad);
    if (crashes) this.#crashedReleases.add(bad);
    this.journal.push(...node.access(task, crashes ? "crash" : "start"));
    const paths = node.anonymousPaths(task);
    const container = ContainerStatus.create(paths.length === 0 ? {} : { anonymousVolumes: { paths } });
    this.fake.commit((tx) => tx.tasks.update({ ...task, status: { ...task.status, container } }));
    this.fake.report(task, crashes ? TaskState.FAILED : TaskState.RUNNING);
  }

  #stop(task: NormalizedTask): void {
    if (task.status.state === TaskState.RUNNING) this.journal.push(...this.#node(task.nodeId).access(task, "stop"));
    this.fake.report(task, TaskState.SHUTDOWN);
  }

  *#jobWork(): Generator<() => unknown> {
    for (const job of this.fake.view.volumeJobs.all()) {
      if (job.status.state > JobState.RUNNING) continue;
      yield () => {
        const error = this.#node(job.nodeId).disk.run(job, this.#nodes.get(job.peerNodeId)?.disk);
        const status = { ...job.status, state: error === "" ? JobState.SUCCEEDED : JobState.FAILED, error };
        this.fake.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...status, changedAtMs: tx.atMs } }));
      };
    }
  }

  *#reportWork(): Generator<() => unknown> {
    for (const [id, { disk }] of this.#nodes) {
      if (this.#reported.get(id) === JSON.stringify(disk.reports())) continue;
      yield () => {
        const volumes = disk.reports();
        this.#reported.set(id, JSON.stringify(volumes));
        return reportVolumes(
          this.fake.store,
          { sessionId: "", volumes, complete: { after: "", through: "" } },
          () => id,
        );
      };
    }
  }

  async #reportPaths(id: string): Promise<void> {
    const { store } = this.fake;
    const requested = await reportHostPaths(store, { sessionId: "", paths: [] }, () => id);
    const { disk } = this.#node(id);
    const paths = requested.paths.map((path) => ({
      path,
      storage: disk.storageAt(path),
      mountPoint: disk.mountPointAt(path),
    }));
    if (paths.length > 0) await reportHostPaths(store, { sessionId: "", paths }, () => id);
  }

  #node(id: string): ModelNode {
    return defined(this.#nodes.get(id), `node ${id}`);
  }
}
