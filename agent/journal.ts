// Stores this node's tasks with their latest status, one file each, so that a restarted agent knows them before
// reaching a manager. Files are replaced atomically but not synced: a power failure also kills the containers, and the
// managers have the reported statuses.

import { mkdir, readFile, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { writeAtomic } from "../proto/base/durable.ts";
import { errorText } from "../proto/base/errors.ts";
import type { Logger } from "../proto/base/log.ts";
import { newerFileError } from "../proto/base/newer-file.ts";
import { Task } from "../proto/gen/objects.ts";
import { isId } from "../proto/model/ids.ts";
import { type NormalizedTask, normalizeTask } from "../proto/model/objects.ts";

const SUFFIX = ".task";
/** The header before the encoded task is "TSJ", the format version, and the CRC-32 of the rest. */
const MAGIC = "TSJ1";
const NEWER = /^TSJ[2-9]/;
const HEADER_BYTES = 8;

/** The next operation on one file. */
type Operation = { readonly kind: "write"; readonly task: NormalizedTask } | { readonly kind: "remove" };

interface FileQueue {
  next: Operation | undefined;
  /** Resolves when no operation is left. Rejects if the last one failed. */
  running: Promise<void>;
}

export class Journal {
  readonly #dir: string;
  readonly #logger: Logger;
  /** Files with an operation in progress. Invariant: at most one write per file at a time. */
  readonly #queues = new Map<string, FileQueue>();

  constructor(options: { readonly dir: string; readonly logger: Logger }) {
    this.#dir = options.dir;
    this.#logger = options.logger;
  }

  /**
   * Creates the directory and reads all tasks. Corrupt files are logged and deleted. Throws for a file from a newer
   * version.
   */
  async load(): Promise<NormalizedTask[]> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const tasks: NormalizedTask[] = [];
    for (const name of await readdir(this.#dir)) {
      const path = join(this.#dir, name);
      const id = name.slice(0, -SUFFIX.length);
      const task = name.endsWith(SUFFIX) && isId(id) ? decode(await readFile(path), path) : undefined;
      if (task?.id === id) {
        tasks.push(task);
        continue;
      }
      if (name.endsWith(SUFFIX)) this.#logger.warn("ignoring a corrupt journal file", { file: name });
      await rm(path, { force: true, recursive: true });
    }
    return tasks;
  }

  /** Replaces the task's file. Of several calls made during one write, only the newest is written. */
  put(task: NormalizedTask): Promise<void> {
    return this.#enqueue(task.id, { kind: "write", task });
  }

  /** Like `put`, without waiting. A failure is logged, and the next status retries the write. */
  note(task: NormalizedTask): void {
    this.put(task).catch((error: unknown) =>
      this.#logger.error("failed to write the journal", { task: task.id, error: errorText(error) }),
    );
  }

  forget(taskId: string): Promise<void> {
    return this.#enqueue(taskId, { kind: "remove" });
  }

  /** Resolves when all pending operations have finished or failed. */
  async flush(): Promise<void> {
    while (this.#queues.size > 0) await Promise.allSettled([...this.#queues.values()].map((line) => line.running));
  }

  #enqueue(id: string, want: Operation): Promise<void> {
    const line = this.#queues.get(id);
    if (line !== undefined) {
      line.next = want;
      return line.running;
    }
    const fresh: FileQueue = { next: want, running: Promise.resolve() };
    this.#queues.set(id, fresh);
    fresh.running = this.#work(id, fresh);
    return fresh.running;
  }

  async #work(id: string, line: FileQueue): Promise<void> {
    try {
      for (let want = take(line); want !== undefined; want = take(line)) {
        try {
          await this.#apply(id, want);
        } catch (error) {
          // If a newer operation is queued, its result is the one that counts.
          if (line.next === undefined) throw error;
        }
      }
    } finally {
      this.#queues.delete(id);
    }
  }

  async #apply(id: string, want: Operation): Promise<void> {
    const path = join(this.#dir, id + SUFFIX);
    if (want.kind === "remove") {
      await rm(path, { force: true });
      return;
    }
    await writeAtomic(path, encode(want.task), { sync: false });
  }
}

function take(line: FileQueue): Operation | undefined {
  const want = line.next;
  line.next = undefined;
  return want;
}

function encode(task: NormalizedTask): Buffer {
  const body = Task.encode(task).finish();
  const header = Buffer.alloc(HEADER_BYTES);
  header.write(MAGIC, "latin1");
  header.writeUInt32LE(crc32(body), MAGIC.length);
  return Buffer.concat([header, body]);
}

function decode(bytes: Buffer, path: string): NormalizedTask | undefined {
  if (NEWER.test(bytes.toString("latin1", 0, MAGIC.length))) throw newerFileError(path);
  if (bytes.length < HEADER_BYTES || bytes.toString("latin1", 0, MAGIC.length) !== MAGIC) return undefined;
  const body = bytes.subarray(HEADER_BYTES);
  return crc32(body) === bytes.readUInt32LE(MAGIC.length) ? normalizeTask(Task.decode(body)) : undefined;
}
