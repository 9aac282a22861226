// Compares what the managers report about restores with what really happens on the workers.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { VolumeRestore_Phase as Phase, type VolumeRestore } from "../../../proto/gen/backups.ts";
import { NodeStatus_State, type Task } from "../../../proto/gen/objects.ts";
import { isAwaited, recoveryOf } from "../../../proto/model/recovery.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import type { Hosts } from "../hosts.ts";
import { WORKERS } from "../initial-objects.ts";
import type { WriteChecks } from "../mixed/write-checks.ts";
import type { WorkloadDeps } from "../workload.ts";
import type { Situations } from "./situations.ts";

interface Data {
  readonly volume: string;
  readonly nodeId: string;
  /** For restored data, the ID of the restore. */
  readonly dataId: string;
}

export class BackupChecks {
  /** By ID of a backup job, the schedules that it is for. */
  readonly scheduleIds: Map<string, readonly string[]> = new Map();
  /** IDs of the copies that a restore with --node has named. */
  readonly chosenCopyIds: Set<string> = new Set();
  readonly #deps: WorkloadDeps;
  readonly #hosts: Hosts;
  readonly #situations: Situations;
  readonly #restores = new Map<string, { readonly phase: Phase; readonly elections: number }>();
  /** By restore ID, whether its installation replaced data. */
  readonly #installed = new Map<string, boolean>();
  /** IDs of the restores that were reported as failed or cancelled. */
  readonly #failed = new Set<string>();
  /** By volume, its last complete restore, until the volume is forgotten. */
  readonly #restored = new Map<string, string>();
  /** IDs of the tasks and restores whose node has been down, where nothing can be stopped. */
  readonly #unreachable = new Set<string>();
  /** IDs of the restores that completed a recovery. */
  readonly #recovered = new Set<string>();
  #unrecovered: readonly string[] = [];
  #installing: readonly VolumeRestore[] = [];
  #version = 0;

  constructor(deps: WorkloadDeps, hosts: Hosts, situations: Situations) {
    this.#deps = deps;
    this.#hosts = hosts;
    this.#situations = situations;
  }

  /** Each version is checked once, on the first manager to apply it. */
  look(view: ReadTx): void {
    if (view.version <= this.#version) return;
    this.#version = view.version;
    const down = WORKERS.filter((id) => view.nodes.get(id)?.status.state === NodeStatus_State.DOWN);
    for (const { id, nodeId } of [...view.tasks.all(), ...view.volumeRestores.all()])
      if (down.includes(nodeId)) this.#unreachable.add(id);
    for (const { id, manual, run } of view.backupStates.all())
      for (const job of view.volumeJobs.byOwner(id))
        this.scheduleIds.set(job.id, manual === undefined ? (run?.scheduleIds ?? []) : []);
    for (const volume of this.#restored.keys())
      if (view.volumes.byName(volume).every(({ homeOf }) => homeOf.length === 0)) this.#restored.delete(volume);
    for (const restore of view.volumeRestores.all()) this.#follow(restore);
    this.#installing = view.volumeRestores.all().filter(({ phase }) => phase === Phase.INSTALLING);
    this.#unrecovered =
      recoveryOf(view)
        ?.volumes.filter(isAwaited)
        .map(({ name }) => name) ?? [];
    for (const { spec } of view.services.all())
      if ("scale" in spec.labels && String(replicasOf(spec)) !== spec.labels["scale"])
        this.#deps.fail(`service ${spec.name} no longer has the scale that its operator set`);
  }

  /** The cluster has lost the outcome of its latest volume restores, so it promises nothing about them. */
  stateRestored(view: ReadTx, writes: WriteChecks): void {
    for (const { id, volume } of this.#installing) {
      this.#restored.delete(volume);
      writes.allow({ volume, lastWrite: id });
    }
    for (const { id, phase } of view.volumeRestores.all()) this.#restores.set(id, { phase, elections: 0 });
  }

  /** A node is about to install a restored copy. */
  installing({ dataId, volume }: Data): void {
    const task = this.#hosts.usersOf(volume).find(({ id }) => !this.#unreachable.has(id));
    if (task !== undefined && !this.#failed.has(dataId))
      this.#deps.fail(`restore ${dataId} installs while task ${task.id} uses volume ${volume}`);
  }

  installed({ dataId }: Data, { replacesData }: { readonly replacesData: boolean }): void {
    this.#installed.set(dataId, replacesData);
    this.#checkNoEffect(dataId);
  }

  /** A replica may be older than the last restore. */
  promoted(volume: string): void {
    this.#restored.delete(volume);
  }

  reportedFailed(restoreId: string): void {
    this.#failed.add(restoreId);
    this.#checkNoEffect(restoreId);
  }

  started(task: Task, { dataId, nodeId, volume }: Data): void {
    const { fail } = this.#deps;
    const title = `task ${task.id} starts on volume ${volume} on ${nodeId}`;
    const restored = this.#restored.get(volume);
    if (this.#failed.has(dataId)) fail(`${title}, which has the data of the failed restore ${dataId}`);
    // A restored state may await a recovery that the lost cluster has completed.
    if (this.#unrecovered.includes(volume) && !this.#recovered.has(dataId)) fail(`${title} before its recovery`);
    if (restored === dataId) this.#situations["tasks started on restored data"] += 1;
    else if (restored !== undefined && !this.#unreachable.has(task.id))
      fail(`${title}, which lacks the data of restore ${restored}`);
  }

  /** A node that was down may install a copy where it had none. `started` checks that no task gets it. */
  #checkNoEffect(id: string): void {
    const replacesData = this.#installed.get(id);
    if (this.#failed.has(id) && replacesData !== undefined && (replacesData || !this.#unreachable.has(id)))
      this.#deps.fail(`restore ${id} is installed, but was reported as failed or cancelled`);
  }

  #follow({ error, id, nodeId, phase, stop, volume }: VolumeRestore): void {
    const { elections, fail, trace } = this.#deps;
    const before = this.#restores.get(id);
    if (before?.phase === phase) return;
    this.#restores.set(id, { elections: elections(), ...before, phase });
    trace(`restore ${id} of ${volume} on ${nodeId} enters phase ${phase} ${error}`);
    if (phase === Phase.FAILED) {
      this.reportedFailed(id);
      const step = before?.phase === Phase.INSTALLING ? "installing" : "downloading";
      this.#situations[`restores that failed while ${step}`] += 1;
    } else if (phase === Phase.COMPLETE) {
      if (!this.#installed.has(id)) fail(`restore ${id} is complete, but no node has installed it`);
      this.#restored.set(volume, id);
      if (this.#unrecovered.includes(volume)) this.#recovered.add(id);
      const kind = this.#recovered.has(id) ? "by a recovery" : stop ? "with --stop" : "without --stop";
      this.#situations[`restores ${kind}`] += 1;
      if (before?.elections !== elections()) this.#situations["restores that outlasted a leader"] += 1;
    }
  }
}

/** Names an operation that is still in progress, if there is one. */
export function unfinishedOperation(view: ReadTx): string | undefined {
  const restores = view.volumeRestores.all().filter(({ phase }) => phase < Phase.COMPLETE);
  const backups = view.backupStates.all().filter(({ needsCleanup, startedAtMs }) => startedAtMs !== 0 || needsCleanup);
  const recoveries = recoveryOf(view)?.volumes.filter(isAwaited) ?? [];
  const tests = view.restoreTests.all().filter(({ running }) => running !== undefined);
  const jobs = view.volumeJobs.all().filter(({ work }) => work?.$case !== "replicate" && work?.$case !== "lease");
  const [operation] = [...restores, ...backups, ...recoveries, ...tests, ...jobs];
  return operation && `an operation does not end: ${JSON.stringify(operation)}`;
}
