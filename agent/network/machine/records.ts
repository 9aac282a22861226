// A folder with a JSON file for each thing, by its id. A file that cannot be read is named in the log and left as it is.

import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeDurably } from "../../../proto/base/durable.ts";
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
    const { path, temporary } = this.#place(record);
    writeFileSync(temporary, JSON.stringify(record), { mode: 0o600 });
    renameSync(temporary, path);
  }

  /** On the disk when it settles. */
  async keep(record: T): Promise<void> {
    await writeDurably(this.#place(record), Buffer.from(JSON.stringify(record)));
  }

  remove(id: string): void {
    rmSync(this.#path(id), { force: true });
  }

  #place({ id }: T): { readonly path: string; readonly temporary: string } {
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    return { path: this.#path(id), temporary: `${this.#path(id)}.tmp` };
  }

  #path(id: string): string {
    return join(this.#dir, `${id}.json`);
  }
}
