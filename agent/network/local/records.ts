// Stores records in a directory, one JSON file per ID. An unreadable file is logged and left in place.

import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeAtomic, writeAtomicBlocking } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { readJsonFileBlocking } from "../../../proto/base/json-file.ts";
import type { Logger } from "../../../proto/base/log.ts";

export class Records<T extends { readonly id: string }> {
  readonly #dir: string;
  readonly #logger: Logger;

  constructor(options: { readonly dir: string; readonly logger: Logger }) {
    this.#dir = options.dir;
    this.#logger = options.logger;
  }

  read(): readonly T[] {
    const names = existsSync(this.#dir) ? readdirSync(this.#dir).filter((name) => name.endsWith(".json")) : [];
    return names.flatMap((name) => {
      const path = join(this.#dir, name);
      const decode = (record: T): readonly T[] => {
        if (this.#path(record.id) !== path) throw new Error("record ID does not match the file name");
        return [record];
      };
      const onDamaged = (error: unknown): void =>
        this.#logger.error("skipping a corrupt local network file", { path, error: errorText(error) });
      return readJsonFileBlocking(path, { bestEffort: true, decode, onDamaged }) ?? [];
    });
  }

  /** Writes without syncing. The record survives a daemon restart but not a power failure. */
  writeUnsynced(record: T): void {
    writeAtomicBlocking(this.#pathOf(record), JSON.stringify(record));
  }

  /** Resolves once the record is synced to disk. */
  async writeSynced(record: T): Promise<void> {
    await writeAtomic(this.#pathOf(record), JSON.stringify(record), { sync: true });
  }

  remove(id: string): void {
    rmSync(this.#path(id), { force: true });
  }

  #pathOf({ id }: T): string {
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    return this.#path(id);
  }

  #path(id: string): string {
    return join(this.#dir, `${id}.json`);
  }
}
