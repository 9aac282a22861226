// Stores the capsules of exited tasks on this node, one file each, so that they outlive the task and its container. The
// oldest are deleted when a count, size or age limit is exceeded.

import { mkdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../proto/base/clock.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { errorText, hasErrno } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { namesIn } from "../../proto/base/optional-files.ts";
import { Capsule, type CapsulesOpen } from "../../proto/gen/streams.ts";
import { matchesCapsuleQuery } from "../../proto/model/monitoring/capsules.ts";

export interface CapsuleStoreOptions {
  /** `<state>/capsules`. */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

const COUNT_MAX = 1_000;
const BYTES_MAX = 67_108_864;
const AGE_MS_MAX = 7 * 86_400_000;
/** `<exit time in ms, 15 digits>-<task ID>`, so that names sort by age. */
const NAME = /^(\d{15})-([0-9a-z]{1,64})$/;

export class CapsuleStore {
  readonly #options: CapsuleStoreOptions;
  /** File sizes by name, read from disk once. */
  #sizes: Map<string, number> | undefined;
  /** Serializes changes. */
  #turn: Promise<void> = Promise.resolve();

  constructor(options: CapsuleStoreOptions) {
    this.#options = options;
  }

  /**
   * Stores a capsule, replacing any earlier one of the same task, and enforces the limits. It never rejects, and logs
   * failures instead.
   */
  put(capsule: Capsule): Promise<void> {
    this.#turn = this.#turn.then(() =>
      this.#put(capsule).catch((error: unknown) => {
        this.#options.logger.warn("failed to write a task's capsule", {
          task: capsule.taskId,
          error: errorText(error),
        });
      }),
    );
    return this.#turn;
  }

  /** Yields the matching capsules, newest first. Corrupt ones are skipped. */
  async *read(wanted: CapsulesOpen): AsyncGenerator<Capsule, void, undefined> {
    for (const name of (await this.#names()).reverse()) {
      const capsule = await this.#read(name);
      if (capsule === undefined || !matchesCapsuleQuery(capsule, wanted)) continue;
      yield wanted.withLog ? capsule : { ...capsule, log: [] };
    }
  }

  async #put(capsule: Capsule): Promise<void> {
    const { dir } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const sizes = (this.#sizes ??= await this.#measure());
    const name = `${String(capsule.endedAtMs).padStart(15, "0")}-${capsule.taskId}`;
    for (const other of sizes.keys())
      if (other !== name && other.endsWith(`-${capsule.taskId}`)) await this.#drop(sizes, other);
    const path = join(dir, name);
    const bytes = Capsule.encode(capsule).finish();
    await writeAtomic(path, bytes, { sync: false });
    sizes.set(name, bytes.length);
    await this.#makeRoom(sizes);
  }

  async #makeRoom(sizes: Map<string, number>): Promise<void> {
    let count = 0;
    let bytes = 0;
    for (const [name, size] of [...sizes].sort(([a], [b]) => (a < b ? 1 : -1))) {
      count += 1;
      bytes += size;
      const isOld = Number(name.slice(0, 15)) < this.#options.clock.now() - AGE_MS_MAX;
      if (isOld || count > COUNT_MAX || bytes > BYTES_MAX) await this.#drop(sizes, name);
    }
  }

  async #drop(sizes: Map<string, number>, name: string): Promise<void> {
    await rm(join(this.#options.dir, name), { force: true });
    sizes.delete(name);
  }

  async #measure(): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for (const name of await this.#names()) sizes.set(name, (await stat(join(this.#options.dir, name))).size);
    return sizes;
  }

  /** Oldest first. */
  async #names(): Promise<string[]> {
    return (await namesIn(this.#options.dir)).filter((name) => NAME.test(name)).sort();
  }

  async #read(name: string): Promise<Capsule | undefined> {
    try {
      return Capsule.decode(await readFile(join(this.#options.dir, name)));
    } catch (error) {
      // The file may have been evicted in the meantime.
      if (!hasErrno(error, "ENOENT"))
        this.#options.logger.warn("failed to read a task's capsule", { file: name, error: errorText(error) });
      return undefined;
    }
  }
}
