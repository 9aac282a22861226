// The files of this machine's containers, whether they run or not: copies in and out, what has changed, and images made of that.

import { type FileChange, FileWorkers, type PathFacts, decompress } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Derivation } from "../../image/derive.ts";
import type { ImageStore } from "../../image/image-store.ts";
import type { EngineContainer } from "../types.ts";
import { DraftNotes } from "./draft-notes.ts";
import { whileRead, whileSent } from "./patience.ts";
import { Roots } from "./roots.ts";

const PATH_BYTES_MAX = 4095;
const STEP_BYTES = 512 * 1024;

export interface PutOptions {
  /** Of a directory that exists. */
  readonly path: string;
  /** Plain or compressed. */
  readonly tar: AsyncIterable<Uint8Array>;
  /** No directory takes the place of a file, nor the other way round. */
  readonly keepsKinds: boolean;
  /** All belongs to the container's user, where it has one, and not to whom the archive names. */
  readonly isUsers: boolean;
}

export interface CommitOptions extends Omit<Derivation, "baseId" | "layer"> {
  /** The container stands still while its layer is read. */
  readonly pauses: boolean;
}

export interface ContainerFilesOptions {
  /** `<state>/copies` */
  readonly dir: string;
  readonly clock: Clock;
  readonly images: Pick<ImageStore, "derive">;
}

export class ContainerFiles {
  readonly #images: Pick<ImageStore, "derive">;
  readonly #clock: Clock;
  readonly #workers: FileWorkers;
  readonly #roots: Roots;
  readonly #notes: DraftNotes;
  /** One commit of a container must not end the pause of another. */
  readonly #commits = new KeyedLock();

  constructor({ clock, dir, images }: ContainerFilesOptions) {
    this.#notes = new DraftNotes({ clock, dir });
    this.#images = images;
    this.#clock = clock;
    this.#workers = new FileWorkers({ clock });
    this.#roots = new Roots(clock);
  }

  /** Removes the unfinished files of copies that the last daemon's end interrupted. Before the first `put`. `find` throws NotFound. */
  recover(find: (id: string) => EngineContainer, signal: AbortSignal): Promise<void> {
    return this.#notes.recover(async ({ containerId, path }) => {
      await using root = await this.#roots.open(find(containerId), signal);
      await using job = this.#workers.run("removeDraft", { root: root.whole, note: path });
      await job.next();
    }, signal);
  }

  async stat(container: EngineContainer, path: string, signal: AbortSignal): Promise<PathFacts> {
    checkPath(path);
    await using root = await this.#roots.open(container, signal);
    await using job = this.#workers.run("stat", { root: root.whole, path });
    const step = await job.next().catch(explain(container, path));
    return defined(step.done === true ? undefined : step.value, "the answer of stat");
  }

  /** A tar of a file, a link or a directory with what is mounted in it; "dir/." is what is in the directory. */
  get(container: EngineContainer, path: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    checkPath(path);
    return whileRead(this.#pack(container, path, signal), this.#clock, signal);
  }

  /** A tar of its root, without what is mounted in it. */
  export(container: EngineContainer, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return whileRead(this.#pack(container, undefined, signal), this.#clock, signal);
  }

  /** After a failure the files before the one that failed are there. */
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
    await using job = this.#workers.run("unpack", { root: root.whole, path, user, keepsKinds, note });
    await job.next().catch(failed);
    for await (const piece of joined(decompress(whileSent(tar, this.#clock, signal)))) {
      signal.throwIfAborted();
      await job.next(piece).catch(failed);
    }
    await job.next().catch(failed);
    container.publish("extract-to-dir");
  }

  /** Against its image, some at a time. */
  changes(container: EngineContainer, signal: AbortSignal): AsyncIterable<readonly FileChange[]> {
    return whileRead(
      ofLayer(container, (layer) => this.#workers.run("changes", layer), signal),
      this.#clock,
      signal,
    );
  }

  /** Makes an image of its image and its writable layer; answers the id. */
  async commit(container: EngineContainer, { pauses, ...step }: CommitOptions, signal: AbortSignal): Promise<string> {
    const imageID = await this.#commits.run(container.id, async () => {
      await using layer = this.#layer(container, pauses, signal);
      return await this.#images.derive({ ...step, baseId: container.view().imageId, layer }, signal);
    });
    container.publish("commit", { comment: step.comment, imageID, imageRef: step.reference });
    return imageID;
  }

  async *#pack(
    container: EngineContainer,
    path: string | undefined,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void> {
    await using root = await this.#roots.open(container, signal);
    container.publish(path === undefined ? "export" : "archive-path");
    if (path === undefined) yield* this.#workers.run("packRoot", { root: root.bare });
    else yield* this.#workers.run("pack", { root: root.whole, path });
    checkKept(container);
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

/** Each piece costs a way to the Worker and back, and sockets give short ones. */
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

async function* ofLayer<T>(
  container: EngineContainer,
  read: (layer: { readonly dir: string; readonly layers: readonly string[] }) => AsyncIterable<T>,
  signal: AbortSignal,
): AsyncGenerator<T, void> {
  const held = await container.hold(signal);
  try {
    yield* read({ dir: held.dir, layers: held.image.layers });
    checkKept(container);
  } finally {
    await held.release();
  }
}

/** Undefined where the container has ended meanwhile, or somebody else was first. */
async function ifItRuns<T>(change: Promise<T>): Promise<T | undefined> {
  try {
    return await change;
  } catch (error) {
    if (isSwarmError(error, "FailedPrecondition") || isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}

/** A task's files go at its end, also while they are read: a part must not pass for the whole. */
function checkKept(container: EngineContainer): void {
  const { name, owner } = container.view();
  if (owner === "task" && container.running() === undefined)
    throw new SwarmError("FailedPrecondition", `task ${name} ended while its files were read`);
}

function checkPath(path: string): void {
  if (path === "") throw new SwarmError("InvalidArgument", "bad parameter: path cannot be empty");
  if (path.includes("\0") || Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw new SwarmError("InvalidArgument", `bad parameter: a path has at most ${PATH_BYTES_MAX} bytes, and no NUL`);
}

/** Throws in Docker's words. */
function explain(container: EngineContainer, path: string): (error: unknown) => never {
  return (cause) => {
    if (!isSwarmError(cause)) throw cause;
    const { config, mounts, name } = container.view();
    if (cause.code === "NotFound")
      throw new SwarmError("NotFound", `Could not find the file ${path} in container ${name}`, { cause });
    if (cause.details["errno"] !== "EROFS") throw cause;
    const isRoot = config.container.readOnly && !mounts.some(({ mount }) => `${path}/`.startsWith(`${mount.target}/`));
    throw new SwarmError("InvalidArgument", `${isRoot ? "container rootfs" : "mounted volume"} is marked read-only`, {
      cause,
    });
  };
}
