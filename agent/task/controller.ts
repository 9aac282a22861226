// Controls one task's container through a ContainerUnit, and adds what is specific to tasks: an unhealthy container is
// stopped (health.ts), traffic is drained before a stop (stopper.ts), and a capsule is saved after the exit.
// creator.ts creates the container, and agent/exec/step.ts chooses the next step.

import { containerIdOf } from "../../proto/base/container-id.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Semaphore } from "../../proto/base/semaphore.ts";
import type { ContainerUsage } from "../../proto/gen/local.ts";
import { type ContainerStatus, ContainerStatus_Health } from "../../proto/gen/objects.ts";
import type { ContainerSpec, PortConfig } from "../../proto/gen/specs.ts";
import type { Capsule, StreamFrame, StreamOpen } from "../../proto/gen/streams.ts";
import { REDIS_DRIVER, logLimits, withLogDefault } from "../../proto/model/task/log-driver.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { taskName } from "../../proto/model/task/name.ts";
import { TaskState, isTerminal } from "../../proto/model/task/state.ts";
import type { ReportProgress } from "../../proto/model/task/status.ts";
import type { FoundContainer } from "../container/adopt.ts";
import { containerUsage } from "../container/disk-usage.ts";
import type { HealthResult } from "../container/health/log.ts";
import { readLogAttributes } from "../container/logs/attributes.ts";
import { ContainerUnit } from "../container/unit.ts";
import type { TaskContainer } from "../engine/task-container.ts";
import { healthView } from "../engine/view.ts";
import type { Controller, ReportPorts, ReportSlowStart } from "../exec/executor.ts";
import { untilUnmounted, usesBlockDevice } from "./block-volumes.ts";
import { runningCapsule, saveCapsule } from "./capsule.ts";
import { taskContainerSource } from "./engine-view.ts";
import type { TaskFiles } from "./secrets/task-files.ts";
import { TaskCreator } from "./creator.ts";
import type { TaskDeps } from "./deps.ts";
import { PortWatch } from "./port-watch.ts";
import { TaskHealth } from "./health.ts";
import { TaskStopper } from "./stopper.ts";
import { serveStream } from "./streams.ts";
import { isSidecar } from "./sidecar-rules.ts";
import type { Sidecars } from "./sidecars.ts";
import { OneOffRelay } from "./one-off.ts";
import type { ScratchTask } from "./scratch/run.ts";
import { statusOf } from "./status.ts";
import { IMAGE_VOLUMES_MAX } from "../../proto/model/image/volumes.ts";
import { changedCopiesOf, keepPrivateCopies, startKeepingCopies } from "./private-copies.ts";
import { anonymousPathsOf, keepAnonymousVolumes, startKeeping } from "./anonymous-volumes.ts";

const PIDS_CHECK_MS = 10_000;

export class ContainerController implements Controller {
  readonly #deps: TaskDeps;
  readonly #unit: ContainerUnit;
  readonly #engineView: TaskContainer | undefined;
  readonly #creator: TaskCreator;
  readonly #sidecars: Sidecars;
  /** Undefined without routes. */
  readonly #ports: PortWatch | undefined;
  readonly #oneOff: OneOffRelay | undefined;
  readonly #scratch: ScratchTask | undefined;
  #task: NormalizedTask;
  readonly #onClose: (controller: ContainerController) => void;
  readonly #stopper: TaskStopper;
  readonly #health: TaskHealth;

  constructor(options: {
    readonly deps: TaskDeps;
    readonly task: NormalizedTask;
    readonly found: FoundContainer;
    readonly imageVolumes?: readonly string[] | undefined;
    readonly files: TaskFiles;
    readonly sidecars: Sidecars;
    readonly scratch?: ScratchTask | undefined;
    /** Limits concurrent creations. */
    readonly making: Semaphore;
    readonly onClose: (controller: ContainerController) => void;
  }) {
    const { deps, files, found, imageVolumes, making, scratch, sidecars, task } = options;
    this.#scratch = scratch;
    this.#deps = deps;
    this.#sidecars = sidecars;
    this.#task = task;
    startKeeping(this.#deps, task, found.record);
    this.#ports = task.routeTargets && new PortWatch(deps, task);
    this.#onClose = options.onClose;
    this.#unit = new ContainerUnit({
      ...found,
      deps,
      making,
      id: containerIdOf(task.id),
      title: `${taskName(task)} (${task.id})`,
      onEnd: (exit) =>
        saveCapsule(deps, {
          task: this.#task,
          exit,
          status: this.status().container,
          monitor: this.#health.monitor,
          unit: this.#unit,
        }),
      onStep: () => {
        this.#engineView?.changed();
        this.#sidecars.changed();
        this.#shipLog();
      },
    });
    startKeepingCopies(deps, { task, unit: this.#unit });
    this.#oneOff = task.spec.oneOff && new OneOffRelay(this.#unit, scratch);
    const shared = { task: () => this.#task, unit: this.#unit };
    this.#stopper = new TaskStopper({
      ...shared,
      deps,
      sidecars: this.#sidecars,
      oneOff: this.#oneOff,
      engineView: () => this.#engineView,
    });
    const onChange = (): void => {
      this.#engineView?.live.healthChanged();
      this.#sidecars.changed();
    };
    this.#health = new TaskHealth({ ...shared, clock: deps.clock, stopper: this.#stopper, onChange }, found.health);
    this.#creator = new TaskCreator({ ...shared, deps, files, imageVolumes, scratch, sidecars, health: this.#health });
    this.#engineView = deps.engine?.show({
      ...taskContainerSource(task, deps.node),
      config: () => taskContainerSource(this.#task, deps.node).config(),
      unit: this.#unit,
      health: () =>
        healthView({ health: this.#health.now, failures: this.#health.monitor?.failures ?? 0 }, this.healthResults),
      quiesce: (signal) => this.#stopper.quiesce(signal),
    });
    const isHealthy = (): boolean =>
      this.#health.record === undefined || this.#health.now === ContainerStatus_Health.HEALTHY;
    this.#sidecars.add({ ...shared, isHealthy });
    this.#shipLog();
  }

  get serviceName(): string {
    return this.#task.serviceName;
  }

  /** The PID of the container's first process, if it is running. */
  get pid(): number | undefined {
    return this.#unit.isAlive ? this.#unit.pid : undefined;
  }

  /** Also available after the task has ended. */
  get spec(): ContainerSpec {
    return this.#task.spec.container;
  }

  /** The images in use. Empty before the task has them and after it has exited. */
  get imageIds(): readonly string[] {
    return this.#creator.imageIds;
  }

  /** The latest health check results. Empty after a daemon restart, until the next check. */
  get healthResults(): readonly HealthResult[] {
    return this.#health.monitor?.results ?? [];
  }

  /** Undefined unless the container is running. */
  get runningCapsule(): Capsule | undefined {
    if (this.#unit.existing.kind !== "running") return undefined;
    return runningCapsule(this.#task, { health: this.#health.record, checks: this.healthResults });
  }

  /** The container's disk usage, or undefined if it does not exist. */
  async usage(signal: AbortSignal): Promise<ContainerUsage | undefined> {
    const { dir, existing, id } = this.#unit;
    if (existing.kind === "none") return undefined;
    const { meta, spec } = this.#task;
    const name = taskName(this.#task);
    const isRunning = existing.kind === "running";
    const logDir = this.#deps.logs.dirOf(id);
    return containerUsage(
      { id, dir, logDir, name, spec: spec.container, createdAtMs: meta.createdAtMs, isRunning },
      signal,
    );
  }

  update(task: NormalizedTask): void {
    this.#task = task;
    startKeeping(this.#deps, task, this.#unit.record);
    startKeepingCopies(this.#deps, { task, unit: this.#unit });
    this.#engineView?.reconfigured();
  }

  prepare(signal: AbortSignal, report: ReportProgress = ignored): Promise<void> {
    return this.#creator.prepare(report, signal);
  }

  start(signal: AbortSignal, report: ReportPorts = ignored, onSlow: ReportSlowStart = ignored): Promise<void> {
    const started = this.#run((soon) => this.#start(report, onSlow, soon), signal);
    started.catch((error: unknown) => this.#oneOff?.failedToStart(error));
    return started;
  }

  wait(signal: AbortSignal, report: ReportPorts = ignored): Promise<void> {
    return this.#run((soon) => this.#wait(report, soon), signal);
  }

  shutdown(signal: AbortSignal): Promise<void> {
    return this.#thenUnmounted(this.#shutdown(signal), signal);
  }

  async remove(signal: AbortSignal, lastState?: TaskState): Promise<void> {
    await keepAnonymousVolumes(this.#deps, this.#task, signal);
    await keepPrivateCopies(this.#deps, { task: this.#task, unit: this.#unit }, signal);
    if (this.spec.logDriver === REDIS_DRIVER) await this.#deps.shipper?.rescue(this.#unit.dir);
    const hasExited = lastState === TaskState.COMPLETE || lastState === TaskState.FAILED;
    return this.#unit.remove(signal, hasExited ? `${this.#task.serviceId}-${this.#task.specVersion}` : undefined);
  }

  status(): { readonly container: ContainerStatus | undefined; readonly ports: readonly PortConfig[] } {
    const paths = [
      ...changedCopiesOf({ task: this.#task, unit: this.#unit }),
      ...anonymousPathsOf(this.#deps, this.#task, this.#creator.imageVolumes),
    ];
    return statusOf(this.#unit, this.#health.now, paths.slice(0, IMAGE_VOLUMES_MAX), this.#creator.pulledDigest);
  }

  reachedPidsLimit(): number | undefined {
    return this.#unit.reachedPidsLimit();
  }

  stream(open: StreamOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    if (open.kind?.$case === "run" && this.#oneOff) return this.#oneOff.serve(open.kind.value, input, signal);
    const { existing } = this.#unit;
    return serveStream(
      {
        open,
        isLogged: logLimits(withLogDefault(this.spec, this.#task.defaultLog)) !== undefined,
        container: existing.kind === "running" ? existing.container : undefined,
        logPath: () => this.#deps.logs.pathOf(this.#unit),
        attributes: () => readLogAttributes(this.#unit.dir),
        ended: () => this.#isLogComplete(),
        clock: this.#deps.clock,
      },
      input,
      signal,
    );
  }

  close(): void {
    this.#oneOff?.close();
    this.#scratch?.close();
    this.#engineView?.close();
    this.#deps.shipper?.release(this.#unit.dir);
    this.#unit.close();
    this.#sidecars.remove(this.#task.id);
    this.#onClose(this);
  }

  #run(step: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
    const stop = (): Promise<void> => {
      const { existing } = this.#unit;
      return existing.kind === "running"
        ? this.#stopper.stopUntilEnded(existing.container, signal)
        : this.#shutdown(signal);
    };
    const ran = isSidecar(this.#task) ? this.#sidecars.run(this.#task.id, { step, stop }, signal) : step(signal);
    return this.#thenUnmounted(ran, signal);
  }

  /**
   * Unmounts before the step returns, because the next task may mount the device as soon as this one is reported as
   * ended.
   */
  async #thenUnmounted(step: Promise<void>, signal: AbortSignal): Promise<void> {
    try {
      await step;
    } finally {
      this.#creator.releaseImage();
      const { kind } = this.#unit.existing;
      if (kind === "ended" || kind === "lost")
        await keepPrivateCopies(this.#deps, { task: this.#task, unit: this.#unit }, signal);
      if (kind !== "running" && kind !== "created" && usesBlockDevice(this.#deps, this.#task))
        await untilUnmounted(this.#deps, this.#task.id, signal);
    }
  }

  async #start(report: ReportPorts, onSlow: ReportSlowStart, signal: AbortSignal): Promise<void> {
    if (this.#creator.isDeferred) await this.#creator.createDeferred(ignored, signal);
    const { existing } = this.#unit;
    const checked = (this.#health.record ?? this.#ports) !== undefined && this.#task.status.state < TaskState.RUNNING;
    if (checked && existing.kind === "running") return this.#untilReady(report, onSlow, signal);
    if (checked && existing.kind === "ended" && existing.exit !== undefined) return this.#unit.settle();
    if (existing.kind === "running" || existing.kind === "ended") {
      throw new SwarmError("AlreadyExists", `the container of task ${this.#task.id} was already started`);
    }
    if (existing.kind === "created") await this.#health.recordStart();
    // If the target has exited, its PID may have led into the namespace of another process.
    this.#sidecars.checkTarget(this.#task.id);
    await (this.#oneOff ?? this.#unit).start(signal);
    await this.#untilReady(report, onSlow, signal);
  }

  async #wait(report: ReportPorts, signal: AbortSignal): Promise<void> {
    if (this.#unit.existing.kind === "running")
      await this.#health.watch((soon) => this.#ports?.run(report, soon) ?? this.#watchPids(report, soon), signal);
    else await this.#unit.ended(signal);
  }

  /** Reports for a task without routed ports, whose watch would do it. */
  async #watchPids(report: ReportPorts, signal: AbortSignal): Promise<never> {
    for (;;) {
      await this.#deps.clock.sleep(PIDS_CHECK_MS, signal);
      if (this.reachedPidsLimit() !== undefined) report(undefined);
    }
  }

  async #shutdown(signal: AbortSignal): Promise<void> {
    const { existing } = this.#unit;
    switch (existing.kind) {
      case "none":
        return;
      case "ended":
        return this.#unit.settle();
      case "half":
      case "created":
      case "lost":
        return this.#unit.release({ kind: "ended", exit: undefined });
      case "running":
        await this.#stopper.stop(existing.container, signal);
    }
  }

  #shipLog(): void {
    const { dir, existing } = this.#unit;
    if (this.spec.logDriver !== REDIS_DRIVER || !["running", "ended", "lost"].includes(existing.kind)) return;
    const { id, nodeId, serviceLabels, serviceName, slot } = this.#task;
    const task = {
      id,
      serviceName,
      slot,
      nodeId,
      nodeName: this.#deps.node.hostname,
      stack: serviceLabels[STACK_LABEL],
    };
    this.#deps.shipper?.follow(dir, { task, isEnded: existing.kind !== "running" });
  }

  #isLogComplete(): boolean {
    const { existing, hasFailed } = this.#unit;
    if (existing.kind === "none") return hasFailed || isTerminal(this.#task.status.state);
    return existing.kind === "ended" || existing.kind === "lost";
  }

  /** Waits for the health check and then for the routed ports, if the task has them. Ends early like `watch`. */
  async #untilReady(report: ReportPorts, onSlow: ReportSlowStart, signal: AbortSignal): Promise<void> {
    if (this.#health.monitor !== undefined)
      await this.#health.watch({ task: this.#task, clock: this.#deps.clock, onSlow }, signal);
    if (this.#ports !== undefined) await this.#health.watch((soon) => this.#ports?.untilOpen(report, soon), signal);
  }
}

function ignored(): void {
  // Progress is not reported.
}
