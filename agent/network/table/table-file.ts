// Saves the network table to disk, so that a daemon that starts while no manager is reachable can use it. It is written
// at most every two seconds. A stale table is better than none, and the next session replaces it.

import { existsSync } from "node:fs";
import { mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { NetworkTableMessage } from "../../../proto/gen/networks.ts";

const FILE = "table";
const WRITE_EVERY_MS = 2_000;

export interface TableFileOptions {
  /** `<state>/network`. */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class TableFile {
  readonly #options: TableFileOptions;
  #encode: (() => Uint8Array) | undefined;
  #cancel: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(options: TableFileOptions) {
    this.#options = options;
  }

  /** Returns undefined if the file is missing or corrupt. Corruption is logged. */
  async read(): Promise<NetworkTableMessage | undefined> {
    try {
      return NetworkTableMessage.decode(await readFile(join(this.#options.dir, FILE)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        this.#options.logger.warn("failed to read the saved network table; a manager will send it again", {
          error: errorText(error),
        });
      return undefined;
    }
  }

  exists(): boolean {
    return existsSync(join(this.#options.dir, FILE));
  }

  async remove(): Promise<void> {
    await this.flush();
    await rm(join(this.#options.dir, FILE), { force: true });
  }

  /** Schedules a write. The table is encoded when the write happens. */
  note(encode: () => Uint8Array): void {
    this.#encode = encode;
    this.#cancel ??= this.#options.clock.after(WRITE_EVERY_MS, () => {
      this.#cancel = undefined;
      this.#writing = this.#writing.then(() => this.#write());
    });
  }

  /** Writes any pending table now. */
  async flush(): Promise<void> {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#writing = this.#writing.then(() => this.#write());
    await this.#writing;
  }

  async #write(): Promise<void> {
    const encode = this.#encode;
    this.#encode = undefined;
    if (encode === undefined) return;
    const { dir, logger } = this.#options;
    const path = join(dir, FILE);
    try {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await writeAtomic(path, encode(), { sync: false, mode: 0o666 });
    } catch (error) {
      logger.warn("failed to save the network table", { error: errorText(error) });
    }
  }
}
