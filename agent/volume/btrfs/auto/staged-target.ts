// The staged copy of a conversion. With an automatic size, it grows as the passes find out how much data there is.

import { join } from "node:path";
import { leastSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import { hasGrowthOption } from "../../../../proto/model/volume/sized.ts";
import { exists } from "../../content.ts";
import type { StoredVolume, VolumeTemplate } from "../../types.ts";
import { IMAGE, imageBytes } from "../image.ts";
import type { Pool } from "../pool.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { withChosenSize } from "./first-size.ts";

interface Opened {
  readonly staged: StoredVolume;
  readonly pool: Pool;
}

export class StagedTarget {
  readonly #sized: SizedVolumes;
  readonly #id: string;
  readonly #template: VolumeTemplate;
  #opened: Opened | undefined;

  constructor(sized: SizedVolumes, stagedId: string, template: VolumeTemplate) {
    this.#sized = sized;
    this.#id = stagedId;
    this.#template = template;
  }

  /** Opens the copy, and grows it if it may and must. Throws ResourceExhausted if the disk lacks the room. */
  async fit(dataBytes: number, signal: AbortSignal): Promise<Opened> {
    const template = this.#template;
    const { staging } = this.#sized.deps;
    const grows = hasGrowthOption(template.options);
    const opened = this.#opened;
    if (opened !== undefined && (!grows || leastSizeBytes(dataBytes) <= opened.pool.capacityBytes)) return opened;
    const { path } = opened?.staged ?? (await staging.staged(this.#id, template));
    // An earlier job may have left a file, which cannot shrink.
    const heldBytes = grows && (await exists(join(path, IMAGE))) ? await imageBytes(path) : 0;
    const options = await withChosenSize(staging, { ...template, dataBytes, heldBytes });
    const staged = await staging.staged(this.#id, { ...template, options });
    const pool = await this.#sized.stagedPool(staged, signal);
    // A crash may have come between the growth of the file and that of its file system.
    if (opened === undefined && heldBytes > 0) await pool.grow(pool.capacityBytes, signal);
    return (this.#opened = { staged, pool });
  }

  /** For a copy that has run full. Returns false if it may not grow. */
  async enlarge(signal: AbortSignal): Promise<boolean> {
    const beforeBytes = this.#opened?.pool.capacityBytes ?? 0;
    return (await this.fit(beforeBytes, signal)).pool.capacityBytes > beforeBytes;
  }
}
