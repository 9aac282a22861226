// File operations on running and stopped containers: copy in and out, export, diff and commit.

import { existsSync } from "node:fs";
import {
  type FileChange,
  FileWorkers,
  type PathInfo,
  type StorageDriver,
  decompress,
  overlayDirs,
  writableTree,
} from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errnoOf, invalid, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Derivation } from "../../image/derive.ts";
import type { ImageStore } from "../../image/store/image-store.ts";
import { directoryBytes } from "../../volume/size.ts";
import type { ContainerView, EngineContainer } from "../types.ts";
import { PendingCopies } from "./pending-copies.ts";
import { withReaderTimeout, withSenderTimeout } from "./idle-timeout.ts";
import { Roots } from "./roots.ts";

const PATH_BYTES_MAX = 4095;
const STEP_BYTES = 512 * 1024;

export interface PutOptions {
  /** An existing directory. */
  readonly path: string;
  /** Plain or compressed. */
  readonly tar: AsyncIterable<Uint8Array>;
  /** Do not replace a file with a directory, or the reverse. */
  readonly keepsKinds: boolean;
  /** Give the files to the container's user, if it has one, instead of the owners in the archive. */
  readonly isUsers: boolean;
}

export interface CommitOptions extends Omit<Derivation, "baseId" | "layer"> {
  /** Pause the container while its layer is read. */
  readonly pauses: boolean;
}

export interface ContainerFilesOptions {
  /** `<state>/copies` */
  readonly dir: string;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  readonly clock: Clock;
  readonly images: Pick<ImageStore, "derive" | "resolve">;
}

export class ContainerFiles {
  readonly #images: Pick<ImageStore, "derive" | "resolve">;
  readonly #clock: Clock;
  readonly #workers: FileWorkers;
  readonly #roots: Roots;
  readonly #notes: PendingCopies;
  /** Serializes the commits of a container, so that one does not end another's pause. */
  readonly #commits = new KeyedLock();

  constructor({ clock, dir, images, storage }: ContainerFilesOptions) {
    this.#notes = new PendingCopies({ clock, dir });
    this.#images = images;
    this.#clock = clock;
    this.#workers = new FileWorkers({ clock });
    this.#roots = new Roots(clock, storage);
  }

  /**
   * Removes the temporary files of copies interrupted by the last daemon exit. Call it before the first `put`. `find`
   * throws NotFound.
   */
  recover(find: (id: string) => EngineContainer, signal: AbortSignal): Promise<void> {
    return this.#notes.recover(async ({ containerId, path }) => {
      await using root = await this.#roots.open(find(containerId), signal);
      await using job = this.#workers.run("removeDraft", { root: root.whole, idMap: root.idMap, note: path });
      await job.next();
    }, signal);
  }

  async stat(container: EngineContainer, path: string, signal: AbortSignal): Promise<PathInfo> {
    checkPath(path);
    await using root = await this.#roots.open(container, signal);
    await using job = this.#workers.run("stat", { root: root.whole, path });
    const step = await job.next().catch(explain(container, path));
    return defined(step.done === true ? undefined : step.value, "the result of stat");
  }

  /** `user` has the form name|uid[:group|gid]. Rejects with InvalidArgument if the container lacks one of the names. */
  async checkUser(container: EngineContainer, user: string, signal: AbortSignal): Promise<void> {
    if (/^[\d:]*$/.test(user)) return;
    await using root = await this.#roots.open(container, signal);
    await using job = this.#workers.run("owner", { root: root.whole, user });
    await job.next();
  }

  /** Returns a tar of a file, a link, or a directory including its mounts. "dir/." selects the directory's contents. */
  get(container: EngineContainer, path: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    checkPath(path);
    return withReaderTimeout(this.#pack(container, path, signal), this.#clock, signal);
  }

  /** Returns a tar of the root file system, without mounts. */
  export(container: EngineContainer, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return withReaderTimeout(this.#pack(container, undefined, signal), this.#clock, signal);
  }

  /** If it fails, the files extracted so far remain. */
  async put(
    container: EngineContainer,
    { isUsers, keepsKinds, path, tar }: PutOptions,
    signal: AbortSignal,
  ): Promise<void> {
    checkPath(path);
    const user = isUsers ? container.view().config.container.user : "";
    const failed = explain(container, path);
    await using root = await this.#roots.open(container, signal);
    const note = await this.#notes.pathFor(container.id);
    await using job = this.#workers.run("unpack", {
      root: root.whole,
      idMap: root.idMap,
      path,
      user,
      keepsKinds,
      note,
    });
    await job.next().catch(failed);
    for await (const piece of joined(decompress(withSenderTimeout(tar, this.#clock, signal)))) {
      signal.throwIfAborted();
      await job.next(piece).catch(failed);
    }
    await job.next().catch(failed);
    checkFilesExist(container, "written");
    container.publish("extract-to-dir");
  }

  /** Yields the differences from the image, in batches. */
  changes(container: EngineContainer, signal: AbortSignal): AsyncIterable<readonly FileChange[]> {
    return withReaderTimeout(
      ofLayer(container, (layer) => this.#workers.run("changes", layer), signal),
      this.#clock,
      signal,
    );
  }

  /** Creates an image from the container's image and writable layer, and returns its ID. */
  async commit(container: EngineContainer, { pauses, ...step }: CommitOptions, signal: AbortSignal): Promise<string> {
    const imageID = await this.#commits.run(container.id, async () => {
      await using layer = this.#layer(container, pauses, signal);
      return await this.#images.derive({ ...step, baseId: container.view().imageId, layer }, signal);
    });
    container.publish("commit", { comment: step.comment, imageID, imageRef: step.reference });
    return imageID;
  }

  /** The size of the files that a container has added or changed. */
  async writtenBytes({ dir, imageId }: ContainerView, signal: AbortSignal): Promise<number> {
    if (!existsSync(writableTree(dir))) return directoryBytes(overlayDirs(dir).upperDir, signal);
    try {
      const { layers } = await this.#images.resolve(imageId);
      let bytes = 0;
      for await (const more of this.#workers.run("changedBytes", { dir, layers })) {
        signal.throwIfAborted();
        bytes += more;
      }
      return bytes;
    } catch (error) {
      // A build step has no stored image, and a tree may be too deep or just removed. None of them may fail a listing.
      if (isSwarmError(error, "NotFound", "FailedPrecondition") || errnoOf(error) === "ENOENT") return 0;
      throw error;
    }
  }

  async *#pack(
    container: EngineContainer,
    path: string | undefined,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void> {
    await using root = await this.#roots.open(container, signal);
    container.publish(path === undefined ? "export" : "archive-path");
    if (path === undefined) yield* this.#workers.run("packRoot", { root: root.bare, idMap: root.idMap });
    else yield* this.#workers.run("pack", { root: root.whole, idMap: root.idMap, path });
    checkFilesExist(container);
  }

  async *#layer(container: EngineContainer, pauses: boolean, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const needsPause = pauses && container.view().state.status === "running";
    const resume = needsPause ? await ifItRuns(container.pauseBriefly()) : undefined;
    try {
      yield* ofLayer(container, (layer) => this.#workers.run("packLayer", layer), signal);
    } finally {
      await resume?.();
    }
  }
}

/** Joins small socket chunks, because each chunk costs a round trip to the worker thread. */
async function* joined(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const waiting: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of pieces) {
    waiting.push(piece);
    bytes += piece.length;
    if (bytes < STEP_BYTES) continue;
    bytes = 0;
    yield Buffer.concat(waiting.splice(0));
  }
  if (bytes > 0) yield Buffer.concat(waiting);
}

async function* ofLayer<T extends { readonly length: number }>(
  container: EngineContainer,
  read: (layer: { readonly dir: string; readonly layers: readonly string[] }) => AsyncIterable<T>,
  signal: AbortSignal,
): AsyncGenerator<T, void> {
  const held = await container.hold(signal);
  try {
    for await (const step of read({ dir: held.dir, layers: held.image.layers })) {
      signal.throwIfAborted();
      if (step.length > 0) yield step;
    }
    checkFilesExist(container);
  } finally {
    await held.release();
  }
}

/** Returns undefined if the container has exited or another caller made the change first. */
async function ifItRuns<T>(change: Promise<T>): Promise<T | undefined> {
  try {
    return await change;
  } catch (error) {
    if (isSwarmError(error, "FailedPrecondition") || isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}

/** A task's files are removed when it exits, even during a read. A partial result must not look complete. */
function checkFilesExist(container: EngineContainer, access = "read"): void {
  const { name, owner } = container.view();
  if (owner === "task" && container.running() === undefined)
    throw preconditionError(`task ${name} exited while its files were being ${access}`);
}

function checkPath(path: string): void {
  if (path === "") throw invalid("bad parameter: path cannot be empty");
  if (path.includes("\0") || Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw invalid(`bad parameter: path must be at most ${PATH_BYTES_MAX} bytes and contain no NUL`);
}

/** Returns a handler that rethrows an error with Docker's wording. */
function explain(container: EngineContainer, path: string): (error: unknown) => never {
  return (cause) => {
    if (!isSwarmError(cause)) throw cause;
    const { config, mounts, name } = container.view();
    if (cause.code === "NotFound")
      throw new SwarmError("NotFound", `Could not find the file ${path} in container ${name}`, { cause });
    if (errnoOf(cause) !== "EROFS") throw cause;
    const isRoot = config.container.readOnly && !mounts.some(({ mount }) => `${path}/`.startsWith(`${mount.target}/`));
    throw new SwarmError("InvalidArgument", `${isRoot ? "container rootfs" : "mounted volume"} is marked read-only`, {
      cause,
    });
  };
}
