// The names that each plugin last listed. They are stored, so that a plugin's volume is not mistaken for a new local one
// while the plugin is unavailable, as it is after a reboot.

import { writeAtomic } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Logger } from "../../../proto/base/log.ts";

export class ListedVolumes {
  readonly #file: string;
  readonly #logger: Logger;
  readonly #names = new Map<string, ReadonlySet<string>>();
  readonly #lock = new KeyedLock();

  constructor(file: string, logger: Logger) {
    this.#file = file;
    this.#logger = logger;
  }

  /** Never rejects. The next list replaces a damaged file. */
  async load(): Promise<void> {
    await readJsonFile(this.#file, {
      bestEffort: true,
      decode: (stored: Readonly<Record<string, readonly string[]>>) => {
        for (const [driver, names] of Object.entries(stored)) this.#names.set(driver, new Set(names));
      },
      onDamaged: (error) => this.#warn("failed to read the names of plugin volumes", error),
    });
  }

  of(driver: string): readonly string[] {
    return [...(this.#names.get(driver) ?? [])];
  }

  ownerOf(name: string): string | undefined {
    return this.#names.keys().find((driver) => this.#names.get(driver)?.has(name));
  }

  /** Never rejects. */
  async set(driver: string, names: readonly string[]): Promise<void> {
    const listed = new Set(names);
    const before = this.of(driver);
    if (before.length === listed.size && before.every((name) => listed.has(name))) return;
    if (listed.size === 0) this.#names.delete(driver);
    else this.#names.set(driver, listed);
    const write = (): Promise<void> => {
      const stored = Object.fromEntries(this.#names.keys().map((each) => [each, this.of(each)]));
      return writeAtomic(this.#file, JSON.stringify(stored), { sync: true });
    };
    await this.#lock
      .run(this.#file, write)
      .catch((error: unknown) => this.#warn("failed to store the names of plugin volumes", error));
  }

  #warn(message: string, error: unknown): void {
    this.#logger.warn(message, { path: this.#file, error: errorText(error) });
  }
}
