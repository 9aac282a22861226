// Prevents retries from storing duplicates. Redis counts each writer's records, and a writer performs one write at a
// time. A failed write may have been partly applied, so its writer is reserved for a retry that starts with the same
// records.

import { createHash } from "node:crypto";
import { BoundedMap } from "../../proto/base/bounded-map.ts";
import type { Random } from "../../proto/base/random.ts";
import type { RedisRecord } from "../../proto/model/redis/sink.ts";
import { newId } from "../../proto/model/ids.ts";
import { type Writer, recordArgs } from "./append.ts";

/** Beyond this limit the oldest failure is forgotten, and its records may be stored twice. */
const FAILED_MAX = 1_000;

interface Failed {
  readonly writer: Writer;
  readonly records: number;
  readonly digest: string;
}

export class Writers {
  readonly #random: Random;
  readonly #free: Writer[] = [];
  /** Keyed by the digest of the first record. */
  readonly #failed = new BoundedMap<string, Failed>(FAILED_MAX);

  constructor(random: Random) {
    this.#random = random;
  }

  async with(name: string, records: readonly RedisRecord[], write: (writer: Writer) => Promise<void>): Promise<void> {
    const key = digestOf(name, records.slice(0, 1));
    const failed = this.#failed.get(key);
    this.#failed.delete(key);
    const isAgain = failed !== undefined && failed.digest === digestOf(name, records.slice(0, failed.records));
    const writer = isAgain ? failed.writer : (this.#free.pop() ?? { id: newId(this.#random), records: 0 });
    try {
      await write(writer);
      this.#free.push({ id: writer.id, records: writer.records + records.length });
    } catch (error) {
      this.#failed.set(key, { writer, records: records.length, digest: digestOf(name, records) });
      throw error;
    }
  }
}

function digestOf(name: string, records: readonly RedisRecord[]): string {
  const hash = createHash("sha256").update(name);
  for (const word of records.flatMap(recordArgs)) hash.update(`:${word.length}:`).update(word);
  return hash.digest("base64");
}
