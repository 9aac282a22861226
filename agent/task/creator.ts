// Fetches a task's images and creates its container, either when the task is prepared or at its start.

import { SwarmError } from "../../proto/base/errors.ts";
import { type ServiceImage, mountedImageOf } from "../../proto/model/image/mounted-images.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import type { ReportProgress } from "../../proto/model/task/status.ts";
import type { HealthCheck } from "../container/health/config.ts";
import { imageIdsOf, withMountedImages } from "../container/image-mounts.ts";
import type { ContainerImage } from "../container/deps.ts";
import { ContainerUnit, withoutAlreadyExists } from "../container/unit.ts";
import { isOnHostPath } from "../../proto/model/volume/storage.ts";
import { isPlaceholder } from "../../proto/model/volume/move.ts";
import { mountsAtStart } from "./block-volumes.ts";
import type { TaskFiles } from "./secrets/task-files.ts";
import type { TaskDeps } from "./deps.ts";
import type { ScratchTask } from "./scratch/run.ts";
import { withSeeds } from "./seeds.ts";
import { TaskHealth } from "./health.ts";
import { mayHaveTrial, needsTrial, withoutNetworks } from "./trial.ts";
import { isSidecar } from "./sidecar-rules.ts";
import type { Sidecars } from "./sidecars.ts";
import { declaredVolumes } from "../../proto/model/image/volumes.ts";

interface CreatorOptions {
  readonly deps: TaskDeps;
  readonly task: () => NormalizedTask;
  readonly unit: ContainerUnit;
  readonly files: TaskFiles;
  readonly health: TaskHealth;
  readonly sidecars: Sidecars;
  readonly scratch: ScratchTask | undefined;
  readonly imageVolumes?: readonly string[] | undefined;
}

interface CreateOptions {
  readonly task: NormalizedTask;
  readonly report: ReportProgress;
  readonly isTrial?: boolean;
}

export class TaskCreator {
  readonly #options: CreatorOptions;
  readonly #deps: TaskDeps;
  readonly #unit: ContainerUnit;
  /** Set for a prepared task whose container is created only at start (see block-volumes.ts and trial.ts). */
  #readyImage: ContainerImage | undefined;
  #imageVolumes: readonly string[];
  #pulledDigest: string | undefined;

  constructor(options: CreatorOptions) {
    this.#options = options;
    this.#deps = options.deps;
    this.#unit = options.unit;
    this.#imageVolumes = options.imageVolumes ?? [];
  }

  /** Empty before the task has them and after it has exited. */
  get imageIds(): readonly string[] {
    return this.#readyImage === undefined ? this.#unit.imageIds : imageIdsOf(this.#readyImage);
  }

  /** The VOLUME paths of the container's image. */
  get imageVolumes(): readonly string[] {
    return this.#imageVolumes;
  }

  get pulledDigest(): string | undefined {
    return this.#pulledDigest;
  }

  /** Whether the container has yet to be created for the task's start. */
  get isDeferred(): boolean {
    const isUnmade = this.#unit.existing.kind === "none" || this.#unit.existing.kind === "half";
    // #readyImage is lost if the daemon restarted after the task was prepared.
    const isDeferred = mayHaveTrial(this.#task) || mountsAtStart(this.#deps, this.#task);
    return isUnmade && (this.#readyImage !== undefined || isDeferred || isSidecar(this.#task));
  }

  async prepare(report: ReportProgress, signal: AbortSignal): Promise<void> {
    const { kind } = this.#unit.existing;
    if (kind === "created" || kind === "running" || kind === "ended") {
      throw new SwarmError("AlreadyExists", `the container of task ${this.#task.id} was already created`);
    }
    // The leader must know a path's disk before anything is written there, or a successor could start without it.
    if (this.#task.spec.container.mounts.some(isOnHostPath)) {
      report({ message: "reporting its host paths to a manager" });
      await this.#deps.untilPathsReported?.(signal);
    }
    const image = await this.#image(report, signal);
    if (isPlaceholder(this.#task) || mountsAtStart(this.#deps, this.#task)) this.#readyImage = image;
    else if (needsTrial(this.#task)) {
      await this.#create(image, { task: withoutNetworks(this.#task), report, isTrial: true }, signal);
      this.#readyImage = image;
      await this.#unit.discard(signal);
    } else if (isSidecar(this.#task)) this.#readyImage = image;
    else await this.#create(image, { task: this.#task, report }, signal);
  }

  async createDeferred(report: ReportProgress, signal: AbortSignal): Promise<void> {
    const image = this.#readyImage ?? (await this.#image(report, signal));
    await this.#create(image, { task: this.#task, report }, signal);
  }

  releaseImage(): void {
    this.#readyImage = undefined;
  }

  async #create(
    image: ContainerImage,
    { task, report, isTrial = false }: CreateOptions,
    signal: AbortSignal,
  ): Promise<void> {
    this.#imageVolumes = declaredVolumes(image.config).paths;
    this.#pulledDigest = image.pulledDigest;
    const isJoining = task.spec.networkOf !== undefined && !isTrial;
    const joins = isJoining ? { network: await this.#options.sidecars.join(task.id, signal) } : {};
    const create = (scratchDirs?: ReadonlyMap<string, string>): Promise<HealthCheck | undefined> =>
      this.#options.files.provide(
        task,
        {
          make: (request) => this.#unit.make({ ...request, isTrial, joins, scratchDirs }, image, signal),
          report,
          image,
        },
        signal,
      );
    const { scratch } = this.#options;
    // A scratch run uses the health check only to wait for the service, so a busy one is never stopped as unhealthy.
    if (scratch !== undefined) return scratch.create({ create, image, report, unit: this.#unit }, signal);
    this.#options.health.created(await (isTrial ? create() : this.#options.sidecars.create(task.id, create, signal)));
  }

  /** Runs outside the limit on concurrent creations, so that a slow pull does not block other tasks. */
  async #image(report: ReportProgress, signal: AbortSignal): Promise<ContainerImage> {
    try {
      const { serviceId, spec } = this.#task;
      const provide = (wanted: ServiceImage): Promise<ContainerImage> =>
        this.#deps.images.provide({ ...wanted, serviceId }, report, signal);
      const own = await withSeeds(await provide(spec.container), { ...this.#deps, task: this.#task }, provide);
      const image = await withMountedImages(own, spec.container.mounts, (mount) => provide(mountedImageOf(mount)));
      report({ message: "preparing" });
      return image;
    } catch (error) {
      throw withoutAlreadyExists(error);
    }
  }

  get #task(): NormalizedTask {
    return this.#options.task();
  }
}
