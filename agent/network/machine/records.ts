// A folder with a JSON file for each thing, by its id. A file that cannot be read is named in the log and left as it is.

import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeAtomic, writeAtomicBlocking } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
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
      try {
        const record = JSON.parse(readFileSync(path, "utf8")) as T;
        if (this.#path(record.id) !== path) throw new Error("its id is not that of its name");
        return [record];
      } catch (error) {
        this.#logger.error("a file of this machine's networks is damaged and left out", {
          path,
          error: errorText(error),
        });
        return [];
      }
    });
  }

  /** Outlives the daemon, but not a power cut. */
  note(record: T): void {
    writeAtomicBlocking(this.#place(record), JSON.stringify(record));
  }

  /** On the disk when it settles. */
  async keep(record: T): Promise<void> {
    await writeAtomic(this.#place(record), JSON.stringify(record), { sync: true });
  }

  remove(id: string): void {
    rmSync(this.#path(id), { force: true });
  }

  #place({ id }: T): string {
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    return this.#path(id);
  }

  #path(id: string): string {
    return join(this.#dir, `${id}.json`);
  }
}
