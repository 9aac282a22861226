// Marker files in which a copy into a container records its temporary file (native/files/temp-files.ts). A marker found at
// startup belongs to a copy that the previous daemon did not finish.

import { existsSync, readdirSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";

/** Task containers are only registered shortly after the daemon starts. */
const RETRY_MS = 250;
const TRIES_MAX = 240;

export class PendingCopies {
  readonly #dir: string;
  readonly #clock: Clock;
  #count = 0;

  constructor({ clock, dir }: { readonly dir: string; readonly clock: Clock }) {
    this.#dir = dir;
    this.#clock = clock;
  }

  /** Returns the marker path for a new copy, or undefined if the disk is full. */
  async pathFor(containerId: string): Promise<string | undefined> {
    try {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    } catch (error) {
      if (isDiskFull(error)) return undefined;
      throw error;
    }
    return join(this.#dir, `${containerId}-${this.#clock.now()}-${this.#count++}`);
  }

  /** Calls `clear` for each existing marker, retrying while it rejects with NotFound, and then removes the marker. */
  async recover(
    clear: (note: { readonly containerId: string; readonly path: string }) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const recoverOne = async (name: string): Promise<void> => {
      const note = { containerId: name.split("-", 1).join(""), path: join(this.#dir, name) };
      for (let tries = 0; tries < TRIES_MAX; tries++) {
        try {
          await clear(note);
          break;
        } catch (error) {
          if (!isSwarmError(error, "NotFound")) throw error;
        }
        await this.#clock.sleep(RETRY_MS, signal);
      }
      await rm(note.path, { force: true });
    };
    await Promise.all((existsSync(this.#dir) ? readdirSync(this.#dir) : []).map(recoverOne));
  }
}
