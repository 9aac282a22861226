// A fake cluster whose nodes have snapshots and a trash, and whose volumes and backups have contents. Its API is the
// leader's, with the checks of the user who calls it.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { copyOf } from "../../../../../../agent/volume/record.ts";
import { authorizeControl } from "../../../../../../manager/control/authorize-control.ts";
import { createControl } from "../../../../../../manager/control/create-control.ts";
import type { ClusterControl } from "../../../../../../manager/mechanisms/calls/cluster-control.ts";
import { NodeStatus_State, VolumeSupport } from "../../../../../../proto/gen/objects.ts";
import { TrashedVolume_Cause as Cause } from "../../../../../../proto/gen/trashed-volumes.ts";
import { User, UserRole } from "../../../../../../proto/gen/users.ts";
import type { VolumeReport } from "../../../../../../proto/gen/volumes.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import type { NormalizedTask } from "../../../../../../proto/model/objects.ts";
import { hasEnded } from "../../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { changedAtOf } from "../../../../../../proto/model/volume/directory.ts";
import type { NormalizedVolumeJob } from "../../../../../../proto/model/volume/objects.ts";
import type { StoredBackup } from "../../../../../../proto/model/volume/repository.ts";
import type { CallContext } from "../../../../../../proto/rpc/caller.ts";
import { NodeDirectories, directoryReport } from "../../../../../sim/backups/node-directories.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { reportTrash } from "../../../../../support/manager/trash-reports.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";
import type { Copy } from "../../../../../support/volumes/node-disk.ts";
import { NodePast } from "../../../../../support/volumes/node-past.ts";

export const NODES: readonly string[] = ["a", "b", "c"];
export const STACKS: readonly string[] = ["shop", "stage"];
export const DEPLOYER: CallContext = { ...LOCAL, caller: { kind: "user", name: "ci", keyHash: "ci", addr: "ci:1" } };
/** The longest step of the clock that the trash counts in full. */
const TICK_MS = 120_000;
const ROUNDS_MAX = 300;

export const stackOf = (name: string): string => name.split("_")[0] ?? "";

export class UndoCluster extends BackupCluster {
  /** By backup ID. */
  readonly backupContents: Map<string, string | undefined> = new Map();
  /** Asked before each step of the nodes. */
  losesLeader: () => boolean = () => false;
  readonly #pasts = new Map<string, NodePast>();
  readonly #directories = new Map(NODES.map((id) => [id, new NodeDirectories(this.disks.on(id))]));
  /** By copy ID, what a deploy with `--replace` has displaced and not settled yet. */
  readonly #displaced = new Map<string, Copy>();
  readonly #reported = new Map<string, string>();

  override streams: BackupCluster["streams"] = {
    connect: ({ nodeId }, { open }) => {
      const history = this.past(nodeId).history(open.kind?.$case === "volumes" ? (open.kind.value.history ?? "") : "");
      return Readable.from([{ frame: { $case: "volumes", value: { volumes: [], history } } }]);
    },
  };

  /** Makes the nodes current, and adds the deployer of both stacks. */
  prepare(): void {
    const volumeSupport = VolumeSupport.create({ btrfs: true, restic: true, rsync: true });
    const description = { engineVersion: VERSION, volumeSupport };
    for (const id of NODES)
      this.changeNode(id, (node) => ({ ...node, description: { ...node.description, ...description } }));
    const allow = ["image=*", "data-from=shop", "backup=disk"];
    const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: STACKS, allow };
    const credentials = [{ keyHash: "ci", expiresAtMs: Date.UTC(2100, 0) }];
    this.commit((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "ci", spec, credentials }))));
  }

  get api(): ClusterControl {
    const { deps } = this;
    return authorizeControl(createControl(deps), deps);
  }

  past(nodeId: string): NodePast {
    const host = { stackOf, nowMs: () => this.nowMs, peer: (id: string) => this.past(id) };
    return this.#pasts.getOrInsertComputed(nodeId, () => new NodePast(this.disks.on(nodeId), host));
  }

  /** The copies that a task could mount. */
  activeCopies(): readonly { readonly nodeId: string; readonly copy: Copy }[] {
    return NODES.flatMap((nodeId) =>
      [...this.disks.on(nodeId).copies.values()]
        .filter((copy) => copyOf(copy).state === "active")
        .map((copy) => ({ nodeId, copy })),
    );
  }

  /** Runs the cluster until the call has returned and every deployment has ended. */
  async complete<T>(call: Promise<T>): Promise<T> {
    const outcomes: unknown[] = [];
    void Promise.allSettled([call]).then((each) => outcomes.push(each));
    for (let round = 0; ; round += 1) {
      assert.ok(round < ROUNDS_MAX, `it does not end: ${JSON.stringify(this.view.deployments.all().at(-1))}`);
      const isDone = outcomes.length > 0;
      await this.pass(round < 2 ? 0 : 5_000);
      if (isDone && this.view.deployments.all().every(hasEnded)) return call;
    }
  }

  /** The nodes run only while the leader has work for them. */
  async wait(ms: number): Promise<void> {
    const { clock } = this.deps;
    assert.ok(clock instanceof ManualClock);
    const catchUp = (): Promise<void> => clock.advance(this.nowMs - clock.now()).then(() => this.pass());
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      const jobs = this.view.volumeJobs.count();
      this.nowMs = Math.min(endMs, this.nowMs + TICK_MS);
      if (this.run() && this.view.volumeJobs.count() > jobs) await catchUp();
    }
    await catchUp();
  }

  override step(): boolean {
    const { version } = this.view;
    if (this.losesLeader()) this.newLeader();
    super.step();
    for (const id of NODES.filter((each) => this.view.nodes.get(each)?.status.state === NodeStatus_State.READY)) {
      const state = [...this.past(id).trash.keys()].join();
      if (state !== this.#reported.get(id)) reportTrash(this, id, this.past(id).entries());
      this.#reported.set(id, state);
    }
    return this.view.version !== version;
  }

  override report(task: NormalizedTask, state: TaskState, error?: string): void {
    super.report(task, state, error);
    const disk = this.disks.on(task.nodeId);
    for (const mount of state === TaskState.STARTING ? task.spec.container.mounts : []) {
      const before = disk.current(mount.source);
      const directories = this.#directories.get(task.nodeId);
      directories?.update(mount);
      const after = disk.current(mount.source);
      if (changedAtOf(after) === changedAtOf(before) || directories?.lastChange(after)?.replaces !== true) continue;
      this.#displaced.set(`${task.nodeId}.${mount.source}`, before);
      disk.use({ ...after, content: undefined });
    }
  }

  override reportVolumes(nodeId: string): void {
    for (const name of this.disks.on(nodeId).copies.keys()) this.stacks.set(name, stackOf(name));
    super.reportVolumes(nodeId);
  }

  override createdAtMsOf(id: string): number | undefined {
    return this.#copy(id)?.createdAtMs;
  }

  override directoryOf(id: string): VolumeReport["directory"] {
    const copy = this.#copy(id);
    return copy && directoryReport(copy)?.directory;
  }

  override addBackup(values: Partial<StoredBackup>): string {
    const copy = this.#copy(`${values.node}.${values.volume}`);
    const id = super.addBackup({ ...values, createdAtMs: this.nowMs, capacityBytes: copy?.details.capacityBytes ?? 0 });
    this.backupContents.set(id, copy?.content);
    return id;
  }

  override runOnNode(job: NormalizedVolumeJob): void {
    const { nodeId, remover, volume, work } = job;
    if (work?.$case === "settle") {
      this.#directories.get(nodeId)?.settle(job);
      const copy = this.#displaced.get(`${nodeId}.${volume}`);
      this.#displaced.delete(`${nodeId}.${volume}`);
      if (copy !== undefined && work.value.undo) this.disks.on(nodeId).use(copy);
      else if (copy !== undefined) this.past(nodeId).discard({ copy, remover, cause: Cause.REPLACED });
      return;
    }
    if (!this.past(nodeId).isLending(job)) this.past(nodeId).run(job);
    if (work?.$case !== "restore" || work.value.source !== undefined) return;
    const { snapshotId, stagedId } = work.value;
    const { staged } = this.disks.on(nodeId);
    const isStored = this.backups.some(({ id }) => id === snapshotId);
    const { copy } = staged.get(stagedId) ?? assert.fail("nothing is staged");
    staged.set(stagedId, { copy: { ...copy, content: isStored ? this.backupContents.get(snapshotId) : undefined } });
  }

  #copy(id: string): Copy | undefined {
    const [nodeId = "", name = ""] = id.split(".");
    return this.disks.on(nodeId).copies.get(name);
  }
}
