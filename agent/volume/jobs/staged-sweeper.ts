// Deletes the staged copies that nothing names any more, one sweep at a time.

import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { VolumeStaging } from "../types.ts";

interface SweeperOptions {
  readonly staging: Pick<VolumeStaging, "keepOnly">;
  readonly logger: Logger;
}

export class StagedSweeper {
  readonly #options: SweeperOptions;
  /** Updated in place, so that a sweep in progress spares the copies of jobs that arrive meanwhile. */
  readonly #named = new Set<string>();
  /** The first sweep removes what was left before the daemon started. */
  #isDue = true;
  #isSweeping = false;

  constructor(options: SweeperOptions) {
    this.#options = options;
  }

  keepOnly(ids: ReadonlySet<string>, signal: AbortSignal): void {
    for (const id of this.#named) if (!ids.has(id)) this.#isDue = this.#named.delete(id);
    for (const id of ids) this.#named.add(id);
    if (this.#isDue && !this.#isSweeping) void this.#run(signal);
  }

  /** Rejects only if an assertion fails. */
  async #run(signal: AbortSignal): Promise<void> {
    const { logger, staging } = this.#options;
    this.#isSweeping = true;
    try {
      while (this.#isDue) {
        this.#isDue = false;
        await staging.keepOnly(this.#named, signal);
      }
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      // The next change of the jobs, or the next session, tries again.
      this.#isDue = true;
      if (!signal.aborted) logger.warn("cannot delete unused staged copies of volumes", { error: errorText(error) });
    } finally {
      this.#isSweeping = false;
    }
  }
}
