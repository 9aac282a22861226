// Runs tasks as containers on this node. It creates a controller for each task, removes leftovers that belong to no
// task, and tells the image store which images are in use.

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { removeStored } from "../../native/index.ts";
import { containerIdOf } from "../../proto/base/container-id.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import type { ContainerUsage } from "../../proto/gen/local.ts";
import type { NodeDescription } from "../../proto/gen/objects.ts";
import type { Capsule, CapsulesOpen } from "../../proto/gen/streams.ts";
import { matchesCapsuleQuery } from "../../proto/model/monitoring/capsules.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { imagesOf } from "../../proto/model/image/mounted-images.ts";
import { imageDigestOf } from "../../proto/model/image/service-image.ts";
import type { Controller, Executor, ReadTaskFiles } from "../exec/executor.ts";
import { findContainer } from "../container/adopt.ts";
import { ContainerController } from "./controller.ts";
import type { NetworkAttachRequest } from "../network/request.ts";
import { CONCURRENT_CREATES_MAX } from "../container/unit.ts";
import { TaskFiles } from "./secrets/task-files.ts";
import type { TaskDeps } from "./deps.ts";
import { networkRequestOf } from "./request.ts";
import type { ScratchRun } from "../../proto/gen/scratch-runs.ts";
import type { ScratchTask } from "./scratch/run.ts";
import { Sidecars } from "./sidecars.ts";

/** Timeout for removing a leftover container. */
const REMOVE_MS_MAX = 30_000;

export interface ContainerExecutorOptions extends TaskDeps {
  /** Describes this node (agent/describe.ts). */
  readonly describe: () => Promise<NodeDescription>;
  readonly isDiskNearlyFull?: () => Promise<boolean>;
}

export class ContainerExecutor implements Executor {
  readonly isDiskNearlyFull: Executor["isDiskNearlyFull"];
  readonly #options: ContainerExecutorOptions;
  readonly #controllers = new Set<ContainerController>();
  readonly #making = new Semaphore(CONCURRENT_CREATES_MAX);
  /** Tasks that were known to the sweep and have no controller yet. Undefined before the sweep. */
  #awaited: Set<string> | undefined;
  readonly #files: TaskFiles;
  readonly #sidecars: Sidecars;

  constructor(options: ContainerExecutorOptions) {
    this.#options = options;
    this.isDiskNearlyFull = options.isDiskNearlyFull;
    this.#files = new TaskFiles(options);
    this.#sidecars = new Sidecars(options.clock, (taskId) => this.#awaited?.has(taskId) === true);
  }

  /** True once all containers of an earlier daemon are adopted. */
  get hasAdopted(): boolean {
    return this.#awaited?.size === 0;
  }

  describe(): Promise<NodeDescription> {
    return this.#options.describe();
  }

  connect(read: ReadTaskFiles | undefined): void {
    this.#files.source.connect(read);
  }

  async *capsules(wanted: CapsulesOpen): AsyncGenerator<Capsule> {
    if (wanted.running !== true) return yield* this.#options.capsules.read(wanted);
    const running = [...this.#controllers].flatMap(({ runningCapsule }) => runningCapsule ?? []);
    yield* running.filter((capsule) => matchesCapsuleQuery(capsule, wanted));
  }

  async controller(task: NormalizedTask, signal: AbortSignal): Promise<Controller> {
    const containerId = containerIdOf(task.id);
    const found = await findContainer(this.#options, containerId, signal);
    const { kind } = found.existing;
    const imageVolumes = found.record && (await this.#options.volumesOfImage?.(found.record.imageId));
    if (kind === "running" || kind === "created")
      this.#resume({ containerId, pid: found.existing.container.pid, network: networkRequestOf(task) }, signal);
    const scratch = task.spec.oneOff?.scratch && (await this.#scratchOf(task, task.spec.oneOff.scratch));
    const onClose = (closed: ContainerController): void => void this.#controllers.delete(closed);
    const controller = new ContainerController({
      deps: this.#options,
      task,
      found,
      imageVolumes,
      files: this.#files,
      sidecars: this.#sidecars,
      scratch,
      making: this.#making,
      onClose,
    });
    this.#controllers.add(controller);
    this.#awaited?.delete(task.id);
    return controller;
  }

  /** Counts the live containers that use each image ID ("sha256:<hex>"), added to the counts in `others`. */
  imagesInUse(others?: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
    const counts = new Map(others);
    for (const { imageIds } of this.#controllers)
      for (const id of new Set(imageIds)) counts.set(id, (counts.get(id) ?? 0) + 1);
    return counts;
  }

  /** The image names and digests that this node's tasks refer to, including tasks that have ended. */
  imagesNamed(): ReadonlySet<string> {
    const specs = [...this.#controllers].flatMap(({ spec }) => imagesOf(spec));
    return new Set(specs.flatMap((spec) => [spec.image, imageDigestOf(spec) ?? spec.image]));
  }

  /** Yields the disk usage of each container, including exited ones. */
  async *usage(signal: AbortSignal): AsyncGenerator<ContainerUsage> {
    for (const controller of [...this.#controllers]) {
      const usage = await controller.usage(signal);
      if (usage !== undefined) yield usage;
    }
  }

  async #scratchOf(task: NormalizedTask, run: ScratchRun): Promise<ScratchTask> {
    const servicePid = (): number | undefined =>
      [...this.#controllers].find(({ pid, serviceName }) => serviceName === task.spec.oneOff?.serviceName && pid)?.pid;
    return new (await import("./scratch/run.ts")).ScratchTask({ deps: this.#options, task, run, servicePid });
  }

  /** Not awaited, because the container keeps running whether or not its networks can be resumed now. */
  #resume(request: NetworkAttachRequest, signal: AbortSignal): void {
    this.#options.network.resume(request, signal).catch((error: unknown) => {
      if (signal.aborted) return;
      this.#options.logger.error("failed to resume the networks of a running container", {
        container: request.containerId,
        error: errorText(error),
      });
    });
  }

  async sweep(known: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { dir, network, volumes } = this.#options;
    await this.#files.sweep();
    this.#awaited = new Set(known);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const wanted = new Set([...known].map(containerIdOf));
    for (const id of await readdir(dir)) {
      if (wanted.has(id)) continue;
      try {
        await this.#removeLeftover(id, signal);
        this.#options.logger.info("removed a container that belongs to no task", { container: id });
      } catch (error) {
        signal.throwIfAborted();
        wanted.add(id);
        this.#options.logger.error("failed to remove a container that belongs to no task", {
          container: id,
          error: errorText(error),
        });
      }
    }
    await network.reconcile(wanted, signal);
    await volumes.reconcile(wanted, signal);
  }

  async #removeLeftover(id: string, parent: AbortSignal): Promise<void> {
    const { clock, dir, network, volumes } = this.#options;
    await withDeadline({ clock, ms: REMOVE_MS_MAX, what: "cleaning up a container", parent }, async (signal) => {
      const { existing } = await findContainer(this.#options, id, signal);
      if ("container" in existing) await existing.container?.remove(signal);
      await network.detach(id, signal);
      await volumes.forget(id, signal);
    });
    await this.#options.shipper?.rescue(join(dir, id));
    await this.#options.logs.remove(id);
    await removeStored(this.#options.storage, join(dir, id));
  }
}
