// The staged copy of a conversion. With an automatic size, it grows as the passes find out how much data there is.

import { join } from "node:path";
import { defined } from "../../../../proto/base/assert.ts";
import { leastSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import { hasGrowthOption } from "../../../../proto/model/volume/sized.ts";
import { exists } from "../../content.ts";
import type { StoredVolume, VolumeTemplate } from "../../types.ts";
import { IMAGE, imageBytes, spaceOf } from "../image.ts";
import type { Pool } from "../pool.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { type Filling, withChosenSize } from "./first-size.ts";

type Template = VolumeTemplate & Pick<Filling, "awaitsLimit">;

interface Opened {
  readonly staged: StoredVolume;
  readonly pool: Pool;
}

export class StagedTarget {
  readonly #sized: SizedVolumes;
  readonly #id: string;
  readonly #template: Template;
  readonly #grows: boolean;
  #pool: Pool | undefined;

  constructor(sized: SizedVolumes, stagedId: string, template: Template) {
    this.#sized = sized;
    this.#id = stagedId;
    this.#template = template;
    this.#grows = hasGrowthOption(template.options);
  }

  /** Call it first. */
  async open(signal: AbortSignal): Promise<Opened> {
    const { path } = await this.#sized.deps.staging.staged(this.#id, this.#template);
    // An earlier job may have left a file, which cannot shrink.
    const heldBytes = this.#grows && (await exists(join(path, IMAGE))) ? await imageBytes(path) : 0;
    const opened = await this.#resize({ dataBytes: 0, heldBytes }, signal);
    // A crash may have come between the growth of the file and that of its file system.
    if (heldBytes > 0) await opened.pool.grow(opened.pool.capacityBytes, signal);
    this.#pool = opened.pool;
    return opened;
  }

  /** Grows the copy if it may and must. Throws ResourceExhausted if the disk lacks the room. */
  async fitMore(moreBytes: number, signal: AbortSignal): Promise<void> {
    const pool = defined(this.#pool, "the open copy");
    const dataOf = async (): Promise<number> => (await spaceOf(pool.dir)).usedBytes + moreBytes;
    const fits = (dataBytes: number): boolean => leastSizeBytes(dataBytes) <= pool.capacityBytes;
    if (!this.#grows || fits(await dataOf())) return;
    // Files that a pass has deleted count as used until the next commit.
    await pool.sync(signal);
    const dataBytes = await dataOf();
    if (!fits(dataBytes)) await this.#resize({ dataBytes, heldBytes: pool.capacityBytes }, signal);
  }

  /** For a copy that has run full. Returns false if it may not grow. */
  async enlarge(signal: AbortSignal): Promise<boolean> {
    const { capacityBytes } = defined(this.#pool, "the open copy");
    if (!this.#grows) return false;
    const { pool } = await this.#resize({ dataBytes: capacityBytes, heldBytes: capacityBytes }, signal);
    return pool.capacityBytes > capacityBytes;
  }

  async #resize(sizes: Readonly<Record<"dataBytes" | "heldBytes", number>>, signal: AbortSignal): Promise<Opened> {
    const { staging } = this.#sized.deps;
    const options = await withChosenSize(staging, { ...this.#template, ...sizes });
    const staged = await staging.staged(this.#id, { ...this.#template, options });
    return { staged, pool: await this.#sized.stagedPool(staged, signal) };
  }
}
