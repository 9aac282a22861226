// The host resources of one container. A unit creates the container up to the start barrier, waits for it to exit, and
// then releases its resources. The directory with logs and the exit record stays until removal. A unit does not know
// who owns the container.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type ExitRecord, readPidsOnly, removeStored } from "../../native/index.ts";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Semaphore } from "../../proto/base/semaphore.ts";
import { because } from "../../proto/base/reason.ts";
import { LOST_CONTAINER } from "../../proto/model/task/status.ts";
import type { ContainerPhase } from "./phase.ts";
import { WRITABLE_LAYER_DIRS } from "./files.ts";
import type { HealthCheck } from "./health/config.ts";
import { createContainer } from "./create.ts";
import type { ContainerImage, ContainerDeps } from "./deps.ts";
import { clonedImageDirs, imageIdsOf } from "./image-mounts.ts";
import { type ContainerRecord, writeRecord } from "./record.ts";
import type { ContainerRequest } from "./request.ts";
import { isOnPlugin } from "./volumes.ts";

/** Timeout for a killed container to exit, and for cleanup. */
export const CLEANUP_TIMEOUT_MS = 30_000;
/** Limit on concurrent creations. More would only compete for disk and CPU. */
export const CONCURRENT_CREATES_MAX = 16;

export interface UnitOptions {
  readonly deps: ContainerDeps;
  readonly id: string;
  /** The name used in logs. */
  readonly title: string;
  readonly existing: ContainerPhase;
  readonly record: ContainerRecord | undefined;
  /** Limits concurrent creations. */
  readonly making: Semaphore;
  /** Called after the container has exited and its resources are released. */
  readonly onEnd?: (exit: ExitRecord) => Promise<void>;
  /** Called after the container is created, starts, exits or is removed. */
  readonly onStep?: () => void;
  /** The owner manages the directory and volumes, so the writable layer and the log persist across runs. */
  readonly keepsFiles?: boolean;
}

export class ContainerUnit {
  readonly id: string;
  readonly dir: string;
  readonly #options: UnitOptions;
  #existing: ContainerPhase;
  #reachedPidsLimit: number | undefined;
  #record: ContainerRecord | undefined;
  /** Set while the container is being created. */
  #imageIds: readonly string[] = [];
  #pid: number;
  /** False once all resources are released. */
  #holdsResources = true;
  /** Creation failed, or the container was removed. */
  #failed = false;
  #hasExited = false;

  constructor(options: UnitOptions) {
    const { existing, id, deps, record } = options;
    this.#options = options;
    this.id = id;
    this.dir = join(deps.dir, id);
    this.#existing = existing;
    this.#record = record;
    this.#pid = "container" in existing ? (existing.container?.pid ?? 0) : 0;
  }

  get existing(): ContainerPhase {
    return this.#existing;
  }

  get record(): ContainerRecord | undefined {
    return this.#record;
  }

  /** The PID of the first process, or 0 if there never was one. */
  get pid(): number {
    return this.#pid;
  }

  /** Unlike the phase, this changes as soon as the process exits, before the resources are released. */
  get isAlive(): boolean {
    return this.#existing.kind === "running" && !this.#hasExited;
  }

  /** True if the container will not be created again. */
  get hasFailed(): boolean {
    return this.#failed;
  }

  /** The images in use: its own and the mounted ones. Empty before creation and after exit. */
  get imageIds(): readonly string[] {
    const { kind } = this.#existing;
    const record = kind === "half" || kind === "created" || kind === "running" ? this.#record : undefined;
    if (this.#imageIds.length > 0 || record === undefined) return this.#imageIds;
    return [record.imageId, ...(record.mountedImageIds ?? [])];
  }

  /**
   * Creates the container, replacing any earlier one, and returns its health check. On failure, partial state is
   * cleaned up.
   */
  async make(request: ContainerRequest, image: ContainerImage, signal: AbortSignal): Promise<HealthCheck | undefined> {
    this.#imageIds = imageIdsOf(image);
    try {
      const create = (): Promise<HealthCheck | undefined> => this.#create(request, image, signal);
      // Containers that wait for a hanging plugin must not use up the slots.
      if (request.spec.mounts.some((mount) => isOnPlugin(mount, this.#options.deps.volumes))) return await create();
      return await this.#options.making.run(create, signal);
    } finally {
      this.#imageIds = [];
    }
  }

  /** Starts the process that waits at the barrier. On failure, it releases all resources and rejects with the cause. */
  async start(signal: AbortSignal): Promise<void> {
    const existing = this.#existing;
    if (existing.kind !== "created") return this.lost();
    this.#existing = { kind: "running", container: existing.container };
    try {
      await existing.container.start(signal);
    } catch (error) {
      // Aborted: the process may have started, so treat it as running.
      if (signal.aborted) throw error;
      await this.release({ kind: "ended", exit: undefined });
      throw withoutAlreadyExists(error);
    }
    this.#options.onStep?.();
  }

  /**
   * Resolves once the container has exited and released its resources, so that its ports are free when the exit is
   * reported.
   */
  async ended(signal: AbortSignal): Promise<void> {
    const existing = this.#existing;
    if (existing.kind === "ended" && existing.exit !== undefined) return this.settle();
    if (existing.kind !== "running") return this.lost();
    let exit: ExitRecord;
    try {
      exit = await existing.container.wait(signal);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error, "Unavailable")) throw error;
      await this.release({ kind: "lost" });
      throw new SwarmError("Unavailable", LOST_CONTAINER, { cause: error, reason: because("container-lost") });
    }
    const { deps, title } = this.#options;
    this.reachedPidsLimit();
    try {
      deps.onExit?.(this.id);
    } catch (error) {
      deps.logger.debug("failed to read a container's final resource usage", {
        container: title,
        error: errorText(error),
      });
    }
    await this.release({ kind: "ended", exit });
  }

  /** The process limit, if the container has hit it. It stays known after the exit. */
  reachedPidsLimit(): number | undefined {
    const existing = this.#existing;
    if (this.#reachedPidsLimit !== undefined || existing.kind !== "running") return this.#reachedPidsLimit;
    try {
      const { limit, wasHit } = existing.container.usage(readPidsOnly).pids;
      if (wasHit && limit > 0) this.#reachedPidsLimit = limit;
    } catch (error) {
      // An adopted container may have lost its cgroup.
      if (!isSwarmError(error)) throw error;
    }
    return this.#reachedPidsLimit;
  }

  /** Tells the next daemon why a running container stops. */
  async markEvicted(): Promise<void> {
    if (this.#record === undefined || !this.isAlive) return;
    const record = { ...this.#record, isEvicted: true };
    await writeRecord(this.dir, record);
    this.#record = record;
  }

  /** Releases the resources of a container that exited while the agent was down. */
  async settle(): Promise<void> {
    if (this.#holdsResources && this.#existing.kind === "ended") await this.release(this.#existing);
  }

  /** Releases whatever remains of a lost container, and rejects. */
  async lost(): Promise<never> {
    await this.release({ kind: "lost" });
    throw new SwarmError("Unavailable", LOST_CONTAINER, { reason: because("container-lost") });
  }

  /** Releases the resources. If that fails, the exit is still reported and removal retries the cleanup. */
  async release(after: ContainerPhase): Promise<void> {
    const { onEnd, deps, title } = this.#options;
    this.#hasExited = true;
    try {
      await this.#releaseResources();
    } catch (error) {
      deps.logger.error("failed to release a container's resources; will retry on removal", {
        container: title,
        error: errorText(error),
      });
    }
    this.#existing = after;
    this.#options.onStep?.();
    if (after.kind === "ended" && after.exit !== undefined) await onEnd?.(after.exit);
  }

  /** `attemptOf` is for the trash (agent/volume/trash/entry.ts). */
  async remove(signal: AbortSignal, attemptOf?: string): Promise<void> {
    signal.throwIfAborted();
    await this.#releaseResources();
    await this.#options.deps.volumes.forget(this.id, signal, attemptOf);
    await this.#options.deps.logs.remove(this.id);
    await removeStored(this.#options.deps.storage, this.dir);
    this.#failed = true;
    this.#existing = { kind: "none" };
    this.#record = undefined;
    this.#options.onStep?.();
  }

  /** Removes a container that never started, so that it can be created again later. */
  async discard(signal: AbortSignal): Promise<void> {
    await this.remove(signal);
    this.#failed = false;
  }

  /** Disconnects from the shim. A running container keeps running. */
  close(): void {
    if ("container" in this.#existing) this.#existing.container?.close();
  }

  async #create(
    request: ContainerRequest,
    image: ContainerImage,
    signal: AbortSignal,
  ): Promise<HealthCheck | undefined> {
    if (this.#existing.kind !== "none") await this.#releaseResources();
    if (this.#options.keepsFiles !== true) {
      await removeStored(this.#options.deps.storage, this.dir);
      await mkdir(this.dir, { recursive: true, mode: 0o700 });
    }
    this.#holdsResources = true;
    this.#hasExited = false;
    this.#failed = false;
    try {
      const { container, check } = await createContainer(
        {
          deps: this.#options.deps,
          request,
          image,
          dir: this.dir,
          onProgress: (record, made) => {
            this.#record = record;
            this.#existing = { kind: "half", container: made };
          },
        },
        signal,
      );
      if (request.isTrial === true) return check;
      this.#pid = container.pid;
      this.#existing = { kind: "created", container };
      this.#options.onStep?.();
      return check;
    } catch (error) {
      await this.#undo();
      throw withoutAlreadyExists(error);
    }
  }

  /**
   * Removes the shim and cgroup first, so that nothing still uses the network, volumes and layers when they are
   * released. Idempotent.
   */
  async #releaseResources(): Promise<void> {
    const { clock, leases, network, volumes } = this.#options.deps;
    const existing = this.#existing;
    const container = "container" in existing ? existing.container : undefined;
    // Uses its own deadline, so that cleanup finishes even while the agent is stopping.
    await withDeadline({ clock, ms: CLEANUP_TIMEOUT_MS, what: "cleaning up a container" }, async (signal) => {
      if (container !== undefined) await abortable(container.remove(signal), signal);
      if (this.#record?.fence !== undefined) await leases?.release(this.#record.fence, signal);
      this.#options.deps.logs.ended(this.id);
      await network.detach(this.id, signal);
      await volumes.release(this.id, signal);
    });
    if (this.#options.keepsFiles !== true)
      for (const path of [
        ...WRITABLE_LAYER_DIRS.map((part) => join(this.dir, part)),
        ...(await clonedImageDirs(this.dir)),
      ])
        await removeStored(this.#options.deps.storage, path);
    this.#holdsResources = false;
  }

  /** Cleans up after a failed creation. Errors are only logged, so that the caller can report the original one. */
  async #undo(): Promise<void> {
    const { deps, title } = this.#options;
    this.#failed = true;
    try {
      await this.#releaseResources();
      if (this.#options.keepsFiles === true) return;
      const what = "removing a container's volumes";
      await withDeadline({ clock: deps.clock, ms: CLEANUP_TIMEOUT_MS, what }, (signal) =>
        deps.volumes.forget(this.id, signal),
      );
      await deps.logs.remove(this.id);
      await removeStored(this.#options.deps.storage, this.dir);
      this.#existing = { kind: "none" };
      this.#record = undefined;
    } catch (error) {
      deps.logger.error("failed to clean up after a failed container creation", {
        container: title,
        error: errorText(error),
      });
    }
  }
}

/**
 * Callers take AlreadyExists to mean that a step was already done, so a dependency's AlreadyExists must not reach them.
 */
export function withoutAlreadyExists(error: unknown): unknown {
  if (!isSwarmError(error, "AlreadyExists")) return error;
  return new SwarmError("FailedPrecondition", error.message, { cause: error });
}
