// What this machine has of one container: makes it, up to the barrier before its program, follows it to its end, and gives back what it
// held as soon as it has ended; its folder with logs and exit record stays until it is removed. It knows neither who owns the container
// nor why it runs.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type ExitRecord, removeTree } from "../../native/index.ts";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Slots } from "../../proto/base/slots.ts";
import { LOST_CONTAINER } from "../../proto/model/lost-container.ts";
import type { Existing } from "./existing.ts";
import { ROOT_PARTS } from "./files.ts";
import type { HealthCheck } from "./health-config.ts";
import { makeContainer } from "./make.ts";
import type { ContainerImage, ContainerParts } from "./parts.ts";
import type { ContainerRecord } from "./record.ts";
import type { ContainerRequest } from "./request.ts";

/** Longest a killed container may take to be gone, and a clean-up may take. */
export const CLEANUP_MS_MAX = 30_000;
/** Containers made at once: more would only wait for each other's disk and processors. */
export const MAKING_MAX = 16;

export interface UnitOptions {
  readonly parts: ContainerParts;
  readonly id: string;
  /** For the log. */
  readonly title: string;
  readonly existing: Existing;
  readonly record: ContainerRecord | undefined;
  /** Bound on containers made at once. */
  readonly making: Slots;
  /** Called when it has ended, and what it held is given back. */
  readonly onEnd?: (exit: ExitRecord) => Promise<void>;
  /** Called when it was made, started or removed, and when it has ended. */
  readonly onStep?: () => void;
  /** Its folder and volumes are its owner's: its changes to its root and its log stay from one run to the next. */
  readonly keepsFiles?: boolean;
}

export class ContainerUnit {
  readonly id: string;
  readonly dir: string;
  readonly #options: UnitOptions;
  #existing: Existing;
  #record: ContainerRecord | undefined;
  /** Of the image that it is about to be made of. */
  #imageId: string | undefined;
  #pid: number;
  /** False once everything was given back. */
  #holds = true;
  /** The making failed, or all was removed. */
  #failed = false;

  constructor(options: UnitOptions) {
    const { existing, id, parts, record } = options;
    this.#options = options;
    this.id = id;
    this.dir = join(parts.dir, id);
    this.#existing = existing;
    this.#record = record;
    this.#pid = "container" in existing ? (existing.container?.pid ?? 0) : 0;
  }

  get existing(): Existing {
    return this.#existing;
  }

  get record(): ContainerRecord | undefined {
    return this.#record;
  }

  /** Of its first process; 0: it never had one. */
  get pid(): number {
    return this.#pid;
  }

  /** Nothing will be made of it any more. */
  get hasFailed(): boolean {
    return this.#failed;
  }

  /** The image it keeps in use; undefined before it has one and after it has ended. */
  get imageId(): string | undefined {
    const { kind } = this.#existing;
    if (this.#imageId !== undefined) return this.#imageId;
    return kind === "half" || kind === "created" || kind === "running" ? this.#record?.imageId : undefined;
  }

  /** Makes it anew, whatever there is of it. Answers its health check. When it rejects, nothing half-made stays. */
  async make(request: ContainerRequest, image: ContainerImage, signal: AbortSignal): Promise<HealthCheck | undefined> {
    this.#imageId = image.id;
    try {
      return await this.#options.making.run(() => this.#make(request, image, signal), signal);
    } finally {
      this.#imageId = undefined;
    }
  }

  /** Runs its program, which waits at the barrier. When that cannot be, everything is given back, and the reason told. */
  async start(signal: AbortSignal): Promise<void> {
    const existing = this.#existing;
    if (existing.kind !== "created") return this.lost();
    this.#existing = { kind: "running", container: existing.container };
    try {
      await existing.container.start(signal);
    } catch (error) {
      // Broken off: it may have started, and is treated as if it had.
      if (signal.aborted) throw error;
      await this.release({ kind: "ended", exit: undefined });
      throw notDone(error);
    }
    this.#options.onStep?.();
  }

  /** Settles when it has ended and has given back what it held, so that its ports are free when its end is told. */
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
      throw new SwarmError("Unavailable", LOST_CONTAINER, { cause: error });
    }
    const { parts, title } = this.#options;
    try {
      parts.onExit?.(this.id);
    } catch (error) {
      parts.logger.debug("what a container used last is not known", { container: title, error: errorText(error) });
    }
    await this.release({ kind: "ended", exit });
  }

  /** One that has ended may have done so while no agent was there to give back what it held. */
  async settle(): Promise<void> {
    if (this.#holds && this.#existing.kind === "ended") await this.release(this.#existing);
  }

  /** There is less than there should be: gives back what there is. */
  async lost(): Promise<never> {
    await this.release({ kind: "lost" });
    throw new SwarmError("Unavailable", LOST_CONTAINER);
  }

  /** Gives back what it held. Its end is told even when that fails: removing it tries again. */
  async release(after: Existing): Promise<void> {
    const { onEnd, parts, title } = this.#options;
    try {
      await this.#giveBack();
    } catch (error) {
      parts.logger.error("cannot give back all that a container held; trying again when it is removed", {
        container: title,
        error: errorText(error),
      });
    }
    this.#existing = after;
    this.#options.onStep?.();
    if (after.kind === "ended" && after.exit !== undefined) await onEnd?.(after.exit);
  }

  async remove(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#giveBack();
    await this.#options.parts.volumes.forget(this.id, signal);
    await removeTree(this.dir);
    this.#failed = true;
    this.#existing = { kind: "none" };
    this.#record = undefined;
    this.#options.onStep?.();
  }

  /** Removes a container that never started, to be made again later. */
  async discard(signal: AbortSignal): Promise<void> {
    await this.remove(signal);
    this.#failed = false;
  }

  /** Lets go; what runs, runs on. */
  close(): void {
    if ("container" in this.#existing) this.#existing.container?.close();
  }

  async #make(request: ContainerRequest, image: ContainerImage, signal: AbortSignal): Promise<HealthCheck | undefined> {
    if (this.#existing.kind !== "none") await this.#giveBack();
    if (this.#options.keepsFiles !== true) {
      await removeTree(this.dir);
      await mkdir(this.dir, { recursive: true, mode: 0o700 });
    }
    this.#holds = true;
    this.#failed = false;
    try {
      const { container, check } = await makeContainer(
        {
          parts: this.#options.parts,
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
      throw notDone(error);
    }
  }

  /** Shim and cgroup, then network, volumes and layers: they are free only when nothing can use them any more. Idempotent. */
  async #giveBack(): Promise<void> {
    const { clock, network, volumes } = this.#options.parts;
    const existing = this.#existing;
    const container = "container" in existing ? existing.container : undefined;
    // What has begun goes through even when the agent stops: bounded by its own deadline.
    await withDeadline({ clock, ms: CLEANUP_MS_MAX, what: "the clean-up of a container" }, async (signal) => {
      if (container !== undefined) await abortable(container.remove(signal), signal);
      await network.detach(this.id, signal);
      await volumes.release(this.id, signal);
    });
    if (this.#options.keepsFiles !== true) for (const part of ROOT_PARTS) await removeTree(join(this.dir, part));
    this.#holds = false;
  }

  /** After a making that failed: the reason is told, and nothing half-made stays. */
  async #undo(): Promise<void> {
    const { parts, title } = this.#options;
    this.#failed = true;
    try {
      await this.#giveBack();
      if (this.#options.keepsFiles === true) return;
      const what = "taking away the volumes of a container";
      await withDeadline({ clock: parts.clock, ms: CLEANUP_MS_MAX, what }, (signal) =>
        parts.volumes.forget(this.id, signal),
      );
      await removeTree(this.dir);
      this.#existing = { kind: "none" };
      this.#record = undefined;
    } catch (error) {
      parts.logger.error("cannot clear away a container that could not be made", {
        container: title,
        error: errorText(error),
      });
    }
  }
}

/** "AlreadyExists" tells who asks that a step was done before: what a part means by it is something else. */
export function notDone(error: unknown): unknown {
  if (!isSwarmError(error, "AlreadyExists")) return error;
  return new SwarmError("FailedPrecondition", error.message, { cause: error });
}
