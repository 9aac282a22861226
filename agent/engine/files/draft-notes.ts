// The notes in which copies into containers name their unfinished file (native/files/drafts.ts). One that is there at the daemon's start
// is of a copy that the last daemon did not finish.

import { existsSync, readdirSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";

/** The containers of tasks are known only a moment after the daemon's start. */
const RETRY_MS = 250;
const TRIES_MAX = 240;

export class DraftNotes {
  readonly #dir: string;
  readonly #clock: Clock;
  #count = 0;

  constructor({ clock, dir }: { readonly dir: string; readonly clock: Clock }) {
    this.#dir = dir;
    this.#clock = clock;
  }

  /** The path for the note of a new copy; undefined when the disk has no room for it. */
  async pathFor(containerId: string): Promise<string | undefined> {
    try {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    } catch (error) {
      if (isDiskFull(error)) return undefined;
      throw error;
    }
    return join(this.#dir, `${containerId}-${this.#clock.now()}-${this.#count++}`);
  }

  /** Calls `clear` for each note that is there now, again while it rejects with NotFound, and removes the note. */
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
