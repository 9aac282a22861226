// The build cache index, held in memory and saved to one file. It is only a hint: a record is valid only while the
// image store has its layer, which the store verifies after a power failure.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Layer } from "../../image/store/build-store.ts";
import type { CacheRecord } from "../types.ts";

/** A step's result, or the directory of a cache mount. */
export interface StoredRecord extends Omit<CacheRecord, "isInUse" | "isShared"> {
  /** A second key that can be computed without reading other stages' files. Equals `id` if there is none. */
  readonly quickKey: string;
  /** Absent if the step changed no files. */
  readonly layer?: Layer | undefined;
}

/** A new format gets a new file name, so a release that cannot read it starts with an empty cache. */
const FILE = "cache-1.json";
const SAVE_DELAY_MS = 2_000;

export interface RecordsOptions {
  /** `<state>/build` */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class CacheRecords {
  readonly #options: RecordsOptions;
  readonly #byId = new Map<string, StoredRecord>();
  readonly #idOfQuickKey = new Map<string, string>();
  #layers: readonly Layer[] | undefined;
  #saving: Promise<void> = Promise.resolve();
  /** Invariant: set while there are changes that no save has picked up yet. */
  #cancelSave: (() => void) | undefined;

  constructor(options: RecordsOptions) {
    this.#options = options;
  }

  /** Must be called before the image store opens, because the store removes unreferenced layers. */
  async open(): Promise<void> {
    const { dir, logger } = this.#options;
    await readJsonFile(join(dir, FILE), {
      bestEffort: true,
      decode: (records: readonly StoredRecord[]) => records.forEach((record) => this.#index(record)),
      onDamaged: (error) =>
        logger.warn("failed to read the build cache, starting with an empty one", { error: errorText(error) }),
    });
  }

  all(): readonly StoredRecord[] {
    return [...this.#byId.values()];
  }

  /** Returns the same array until a layer is added or removed. */
  layers(): readonly Layer[] {
    return (this.#layers ??= this.all().flatMap(({ layer }) => layer ?? []));
  }

  get(key: string): StoredRecord | undefined {
    return this.#byId.get(this.#idOfQuickKey.get(key) ?? key);
  }

  put(record: StoredRecord): void {
    this.#changed(this.#byId.get(record.id), record);
    this.#index(record);
  }

  delete(id: string): void {
    this.#changed(this.#byId.get(id), undefined);
    this.#byId.delete(id);
  }

  /** Saves now. Otherwise changes are saved after a short delay. Never rejects. */
  save(): Promise<void> {
    const { dir, logger } = this.#options;
    const path = join(dir, FILE);
    const write = async (): Promise<void> => {
      if (this.#cancelSave === undefined) return;
      this.#cancelSave();
      this.#cancelSave = undefined;
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await writeAtomic(path, JSON.stringify(this.all()), { sync: true, temporary: `${path}.new` });
    };
    return (this.#saving = this.#saving
      .then(write)
      .catch((error: unknown) => logger.warn("failed to save the build cache", { error: errorText(error) })));
  }

  #index(record: StoredRecord): void {
    this.#byId.set(record.id, record);
    this.#idOfQuickKey.set(record.quickKey, record.id);
  }

  #changed(before: StoredRecord | undefined, after: StoredRecord | undefined): void {
    if (before !== undefined) this.#idOfQuickKey.delete(before.quickKey);
    const [old, now] = [before?.layer, after?.layer];
    if (old?.chainId !== now?.chainId || old?.blob.digest !== now?.blob.digest) this.#layers = undefined;
    this.#cancelSave ??= this.#options.clock.after(SAVE_DELAY_MS, () => void this.save());
  }
}
