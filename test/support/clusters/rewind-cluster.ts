// A fake cluster with the stack "shop", whose nodes keep snapshots. A volume's data is the version of its schema, which
// the job "migrate" sets. While a rollback restores data, it checks that no task runs beside another version's schema.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { ControlDeps } from "../../../manager/control/create-control.ts";
import { deploymentOf } from "../../../manager/lifecycle/stacks/deployments.ts";
import { releasesOf } from "../../../manager/lifecycle/stacks/releases/history.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { VersionResponse } from "../../../proto/gen/local.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { type Deployment, StackDependency, StackSpec } from "../../../proto/gen/stacks.ts";
import { HistorySnapshot } from "../../../proto/gen/volume-history.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedServiceSpec, NormalizedTask } from "../../../proto/model/objects.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { lineageOf } from "../../../proto/model/volume/epoch.ts";
import { hasSucceeded, isFinished } from "../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { type CommandOutcome, runCommand } from "../cli/run-command.ts";
import { BackupCluster } from "./backup-cluster.ts";
import { LOCAL } from "./network-control.ts";
import { JOB, local, specOf } from "./volume-cluster.ts";
import { deployerControl } from "../../../manager/control/deployer/control.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import { User, UserRole } from "../../../proto/gen/users.ts";
import { normalizeUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { VolumeSupport } from "../../../proto/gen/objects.ts";

const ROUNDS_MAX = 3_000;
export const DATA = "shop_data";

export const sized = (name: string): Mount => local(name, { volumeOptions: { size: "1G" } });

export interface Shop {
  /** Those of the service "db". */
  readonly mounts?: readonly Mount[];
  /** The images' names, which are as in stack-cluster.ts. A "crash" migration fails after it has changed the schema. */
  readonly migrate?: string;
  readonly web?: string;
  readonly more?: readonly NormalizedServiceSpec[];
}

export function withImage(spec: NormalizedServiceSpec, image: string): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, image } } };
}

export function shop(
  version: number,
  { migrate = "job", more = [], mounts = [sized(DATA)], web = "web" }: Shop,
): StackSpec {
  const dependsOn = [StackDependency.create({ service: "shop_db" })];
  const services = [
    { spec: specOf("shop_db", mounts), dependsOn: [], preDeploy: false },
    { spec: withImage(specOf("shop_migrate", [], JOB), `${migrate}:${version}`), dependsOn, preDeploy: true },
    { spec: withImage(specOf("shop_web", [], { replicas: 2 }), `${web}:${version}`), dependsOn, preDeploy: false },
    ...more.map((spec) => ({ spec, dependsOn: [], preDeploy: false })),
  ];
  return { ...StackSpec.create({ name: "shop" }), services };
}

export class RewindCluster extends BackupCluster {
  /** By volume. */
  readonly schemas: Map<string, string> = new Map();
  snapshots: (HistorySnapshot & { readonly volume: string; readonly schema: string })[] = [];
  /** Images whose tasks fail as soon as they run. */
  readonly crashing: Set<string> = new Set();
  /** Returns an error with which the job fails, or "wait". */
  fault: (job: NormalizedVolumeJob) => string | undefined = () => undefined;
  /** The volumes' schemas in the staged copies, by the restore's ID. */
  readonly #staged = new Map<string, string>();
  readonly #done = new Set<string>();
  #isRewound = false;

  constructor() {
    super();
    for (const id of ["a", "b", "c"]) this.setVersion(id, VERSION);
    for (const name of [DATA, "shop_files", "shop_plain"]) this.stacks.set(name, "shop");
    this.fate = (task) => this.#fate(task);
  }

  override get deps(): ControlDeps {
    const history = (nodeId: string, volume: string) => {
      const copy = this.view.volumes.get(`${nodeId}.${volume}`) ?? assert.fail(volume);
      const snapshots = this.snapshots.filter((each) => each.volume === volume && each.nodeId === nodeId);
      return { snapshots, nowMs: this.nowMs, stack: copy.stack ?? "", lineage: lineageOf(copy) };
    };
    return {
      ...super.deps,
      clock: { ...systemClock, now: () => this.nowMs },
      streams: {
        connect({ nodeId }, { open }) {
          const volume = open.kind?.$case === "volumes" ? (open.kind.value.history ?? "") : "";
          return Readable.from([
            { frame: { $case: "volumes", value: { volumes: [], history: history(nodeId, volume) } } },
          ]);
        },
      },
    };
  }

  get deployment(): Deployment {
    return deploymentOf(this.view, { stack: "shop", requestId: "" }) ?? assert.fail("there is no deployment");
  }

  get releases(): ReturnType<typeof releasesOf> {
    return releasesOf(this.view, "shop");
  }

  /** The data's schema, and then the images of the running tasks of "web". */
  get state(): string {
    const images = this.view.tasks
      .all()
      .filter(({ serviceName, status }) => serviceName === "shop_web" && status.state === TaskState.RUNNING)
      .map(({ spec }) => spec.container.image);
    return [`schema:${this.schemas.get(DATA)}`, ...images].join(" ");
  }

  get homeId(): string {
    return this.view.volumes.byName(DATA).find(({ homeOf }) => homeOf.length > 0)?.nodeId ?? assert.fail("no home");
  }

  setVersion(id: string, engineVersion: string): void {
    const volumeSupport = VolumeSupport.create({ btrfs: true, rsync: true });
    this.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion, volumeSupport } }));
  }

  takeSnapshot(volume: string, info: Partial<HistorySnapshot> = {}): void {
    const id = String(this.snapshots.length).padStart(12, "0");
    const snapshot = HistorySnapshot.create({
      id,
      kind: "timed",
      nodeId: this.homeId,
      createdAtMs: this.nowMs,
      ...info,
    });
    this.snapshots.push({ ...snapshot, volume, schema: this.schemas.get(volume) ?? "" });
  }

  /** Runs the passes and the nodes, and lets a second pass whenever they are idle. */
  until(isReached: () => boolean): void {
    for (let round = 0; !isReached(); round += 1) {
      assert.ok(round < ROUNDS_MAX, "it does not come to that");
      this.#round();
    }
  }

  finish(): Deployment {
    this.until(() => hasEnded(this.deployment));
    this.settle(1_000);
    return this.deployment;
  }

  async send(stack: StackSpec): Promise<void> {
    this.#isRewound = false;
    await this.#drive(collectPages(this.controlOf().deployStack(stackMessages(stack, { prune: true }), LOCAL)));
  }

  async deploy(version: number, options: Shop = {}): Promise<Deployment> {
    await this.send(shop(version, options));
    return this.finish();
  }

  /** Runs the CLI as an admin, or as the deployer of `stack`. */
  tsswarm(line: string, stack?: string): Promise<CommandOutcome> {
    const local = { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })) };
    const control = { ...this.controlOf(), ...(stack !== undefined && this.#deployerCalls(stack)) };
    return this.#drive(runCommand(line.split(" "), { control, local, now: () => this.nowMs }));
  }

  override step(): boolean {
    const failing = this.view.volumeJobs.all().filter((job) => !isFinished(job) && this.fault(job) !== undefined);
    const waiting = failing.filter((job) => this.fault(job) === "wait").map(({ nodeId }) => nodeId);
    for (const job of failing.filter(({ nodeId }) => !waiting.includes(nodeId))) {
      const status = { ...job.status, state: VolumeJobStatus_State.FAILED, error: this.fault(job) ?? "" };
      this.commit((tx) => tx.volumeJobs.update({ ...job, status }));
    }
    for (const id of waiting) this.silent.add(id);
    const hasMoved = super.step();
    for (const id of waiting) this.silent.delete(id);
    for (const job of this.view.volumeJobs.all()) if (hasSucceeded(job) && !this.#done.has(job.id)) this.#apply(job);
    if (this.#isRewound) this.#checkVersions();
    return hasMoved || failing.length > waiting.length;
  }

  /** Only the calls that change something or plan it. */
  #deployerCalls(stack: string): Partial<Client<ControlService>> {
    const spec = { name: stack, role: UserRole.DEPLOYER, stacks: [stack] as readonly string[] };
    const user = normalizeUser(User.fromPartial({ id: stack, spec }));
    if (this.view.users.get(stack) === undefined) this.commit((tx) => tx.users.create(user));
    const control = deployerControl(this.deps, user);
    const context = { ...LOCAL, caller: { kind: "user", userId: stack }, user } as CallContext;
    return {
      deployStack: (requests) => control.deployStack(requests, context),
      exportRelease: (request) => control.exportRelease(request, context),
      planDataRollback: (request) => control.planDataRollback(request, context),
    };
  }

  #round(): void {
    const [hasRun, hasStepped] = [this.run(), this.step()];
    if (!hasRun && !hasStepped) this.nowMs += 1_000;
  }

  /** Time passes only while a deployment runs, so a command that plans one sees a cluster at rest. */
  async #drive<T>(work: Promise<T>): Promise<T> {
    const ended = work.then(
      () => true,
      () => true,
    );
    const isDeploying = (): boolean => !this.view.deployments.all().every(hasEnded);
    const tick = (): Promise<false> => new Promise((resolve) => setImmediate(resolve, false));
    for (let idle = 0; !(await Promise.race([ended, tick()]));) {
      idle = isDeploying() ? idle + 1 : 0;
      if (idle > 5) this.#round();
    }
    return work;
  }

  #apply({ id, nodeId, volume, work }: NormalizedVolumeJob): void {
    this.#done.add(id);
    if (work?.$case === "snapshot")
      for (const name of work.value.volumes) this.takeSnapshot(name, { id: work.value.id, kind: "release", nodeId });
    if (work?.$case === "restore") {
      const found = this.snapshots.find((each) => each.volume === volume && each.id === work.value.snapshotId);
      this.#staged.set(work.value.stagedId, found?.schema ?? assert.fail("the snapshot is gone"));
    }
    const schema = work?.$case === "activate" ? this.#staged.get(work.value.stagedId) : undefined;
    if (schema === undefined) return;
    this.schemas.set(volume, schema);
    this.#isRewound = true;
  }

  #checkVersions(): void {
    const live = this.view.tasks
      .all()
      .filter(({ status }) => status.state >= TaskState.STARTING && !isTerminal(status.state));
    if (!live.some(({ serviceName }) => serviceName === "shop_db")) return;
    for (const { serviceName, spec } of live.filter((task) => task.serviceName !== "shop_db"))
      if (serviceName.startsWith("shop_"))
        assert.equal(spec.container.image.split(":")[1], this.schemas.get(DATA), `${serviceName} runs on other data`);
  }

  #fate({ desiredState, serviceName, spec, status }: NormalizedTask): TaskState | undefined {
    const { image } = spec.container;
    if (status.state !== TaskState.RUNNING || !wantsToRun(desiredState)) return undefined;
    if (serviceName === "shop_migrate")
      for (const volume of this.stacks.keys()) this.schemas.set(volume, image.split(":")[1] ?? "");
    return image.startsWith("crash") || this.crashing.has(image) ? TaskState.FAILED : undefined;
  }
}
