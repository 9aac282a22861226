// The volumes on a simulated worker's disk, and what each kind of job does to them.

import assert from "node:assert/strict";
import { diskOf, isActivated } from "../../../agent/volume/copy-rules.ts";
import { type VolumeRecord, copyOf } from "../../../agent/volume/record.ts";
import { defined } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import type { ActivateWork, RetireWork, VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeReport } from "../../../proto/gen/volumes.ts";
import { type Hosts, dataOf } from "../hosts.ts";
import { EPOCH_MS } from "../process.ts";
import type { WorkloadDeps } from "../workload.ts";
import type { BackupChecks } from "./checks.ts";
import type { SimRepository } from "./repository.ts";
import type { Situations } from "./situations.ts";

export interface BackupWorld extends WorkloadDeps {
  readonly checks: BackupChecks;
  readonly hosts: Hosts;
  readonly repository: SimRepository;
  readonly situations: Situations;
}

type Copy = VolumeRecord & { readonly dataId: string };

export class NodeCopies {
  /** The IDs of the downloads that are ready to install. */
  readonly staged: Set<string> = new Set();
  readonly #copies = new Map<string, Copy>();
  readonly #nodeId: string;
  readonly #world: BackupWorld;

  constructor(nodeId: string, world: BackupWorld) {
    this.#nodeId = nodeId;
    this.#world = world;
  }

  reports(): readonly VolumeReport[] {
    return [...this.#copies.values()].map((copy) => ({
      ...{ name: copy.name, createdAtMs: copy.createdAtMs, disk: diskOf(copy) },
      ...{ present: true, hasData: true, removed: false, shared: false },
    }));
  }

  /** Creates the task's volumes if necessary. Returns false if one cannot be mounted. */
  mount(task: Task): boolean {
    return dataOf(task).every(({ name }) => {
      const copy = this.#copies.get(name) ?? this.#create({ name, dataId: task.id });
      if (copyOf(copy).state !== "active") return false;
      this.#world.checks.started(task, { volume: name, nodeId: this.#nodeId, dataId: copy.dataId });
      return true;
    });
  }

  /** Does nothing while a task uses the volume. */
  remove(name: string): void {
    if (!this.#isInUse(name) && this.#copies.delete(name)) this.#world.trace(`${this.#nodeId} removes volume ${name}`);
  }

  /** Returns the ID of the backup that the job made, if any. Throws a SwarmError if the job fails. */
  run({ id, volume, work }: VolumeJob, series: string): string | undefined {
    const { checks, repository, situations } = this.#world;
    if (work?.$case === "backup") {
      const scheduleIds = defined(checks.scheduleIds.get(id), "the job's schedules");
      const { dataId } = this.#find(volume);
      situations[scheduleIds.length === 0 ? "manual backups" : "scheduled backups"] += 1;
      return repository.add({ volume, node: this.#nodeId, series, dataId, scheduleIds });
    }
    if (work?.$case === "restore") {
      if (!repository.list().some((each) => each.id === work.value.snapshotId))
        throw preconditionError("the backup does not exist");
      this.staged.add(work.value.stagedId);
    } else if (work?.$case === "activate") this.#activate(volume, work.value);
    else if (work?.$case === "retire") this.#retire(volume, work.value);
    else assert.fail(`a simulated node cannot run a ${work?.$case} job`);
    return undefined;
  }

  #activate(name: string, work: ActivateWork): void {
    const existing = this.#copies.get(name);
    if (existing !== undefined && isActivated(existing, work)) return;
    const record = work.stagedId === "" ? this.#find(name) : this.#install(name, work);
    this.#copies.set(name, { ...record, copy: { state: "active", lineage: work.lineage, epoch: work.epoch } });
  }

  #install(name: string, { overwrite, stagedId }: ActivateWork): Copy {
    const { checks } = this.#world;
    const data = { volume: name, nodeId: this.#nodeId, dataId: stagedId };
    const replacesData = this.#copies.has(name);
    if (!this.staged.has(stagedId)) throw preconditionError("the staged copy does not exist");
    checks.installing(data);
    if (this.#isInUse(name) || (replacesData && !overwrite)) throw preconditionError("the volume cannot be replaced");
    checks.installed(data, { replacesData });
    this.staged.delete(stagedId);
    return this.#create({ name, dataId: stagedId });
  }

  #retire(name: string, { epoch: newerEpoch, lineage }: RetireWork): void {
    const record = this.#copies.get(name);
    if (record === undefined || copyOf(record).epoch >= newerEpoch) return;
    if (!["", lineage].includes(copyOf(record).lineage)) throw preconditionError("the copy is unrelated");
    const copy = { ...copyOf(record), state: "retired", lineage, newerEpoch, diverged: true } as const;
    this.#copies.set(name, { ...record, copy });
  }

  #create(values: Pick<Copy, "dataId" | "name">): Copy {
    const createdAtMs = Math.floor(EPOCH_MS + this.#world.scheduler.nowMs);
    const copy = { ...values, createdAtMs, labels: {}, options: {}, containerId: "" };
    this.#copies.set(copy.name, copy);
    return copy;
  }

  #find(name: string): Copy {
    const copy = this.#copies.get(name);
    if (copy === undefined) throw preconditionError("the volume does not exist");
    return copy;
  }

  #isInUse(name: string): boolean {
    return this.#world.hosts.usersOf(name).some(({ nodeId }) => nodeId === this.#nodeId);
  }
}
