// Whether one run of a container is paused. Changes take turns, so that no pause slips between a thaw and the kill that it is for. A
// user's pause outlives the daemon; the daemon's own (for a commit) does not.

import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Container } from "../../../native/index.ts";
import { diskError } from "../../../proto/base/disk-full.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { conflict, logged } from "../errors.ts";
import type { EngineParts } from "../parts.ts";

/** In the container's folder, from before the daemon's own pause until after it. */
const MARKER_FILE = "paused-by-daemon";

export class Freezer {
  readonly #container: Container;
  readonly #parts: Pick<EngineParts, "logger" | "signal">;
  readonly #marker: string;
  readonly #turn = new Slots(1);
  #pausedBy: "user" | "daemon" | undefined;
  #isKilled = false;

  constructor(container: Container, parts: Pick<EngineParts, "logger" | "signal">, dir: string) {
    this.#container = container;
    this.#parts = parts;
    this.#marker = join(dir, MARKER_FILE);
  }

  get isPaused(): boolean {
    return this.#pausedBy !== undefined;
  }

  /** Takes over from an earlier daemon, and ends a pause that was that daemon's own. */
  adopt(): void {
    if (!this.#container.isPaused()) return;
    this.#pausedBy = existsSync(this.#marker) ? "daemon" : "user";
    if (this.#pausedBy === "daemon") this.#thawNow();
  }

  pause(by: "user" | "daemon"): Promise<void> {
    const container = this.#container;
    const { signal } = this.#parts;
    return this.#turn.run(async () => {
      if (this.isPaused) throw conflict(`container ${container.id} is already paused`);
      this.#mark(by);
      if (this.#isKilled || !(await unlessEnded(container, () => container.pause(signal))))
        throw conflict(`container ${container.id} is not running`);
      this.#pausedBy = by;
      if (by === "user") return;
      if (signal.aborted) this.#thawNow();
      else signal.addEventListener("abort", this.#thawNow, { once: true });
    }, signal);
  }

  /** After one `forKill` it cannot be paused again. */
  thaw({ forKill }: { readonly forKill: boolean }): Promise<void> {
    return this.#turn.run(async () => {
      await this.#thaw();
      this.#isKilled ||= forKill;
    }, this.#parts.signal);
  }

  /** False when the pause is no longer the daemon's. Rejects when the daemon is stopping: the pause has ended early then. */
  endOwnPause(): Promise<boolean> {
    return this.#turn.run(async () => {
      if (this.#pausedBy !== "daemon") return false;
      await this.#thaw();
      return true;
    }, this.#parts.signal);
  }

  async #thaw(): Promise<void> {
    if (!this.isPaused) return;
    this.#parts.signal.removeEventListener("abort", this.#thawNow);
    await unlessEnded(this.#container, () => this.#container.unpause(new AbortController().signal));
    this.#pausedBy = undefined;
    rmSync(this.#marker, { force: true });
  }

  /** Out of turn: the daemon is starting or stopping, and takes no other change. */
  readonly #thawNow = (): void => {
    this.#thaw().catch(logged(this.#parts, { id: this.#container.id, what: "unpause a container after a commit" }));
  };

  /** A marker that an earlier run or a failed pause left must not make a user's pause look like the daemon's. */
  #mark(by: "user" | "daemon"): void {
    try {
      if (by === "daemon") writeFileSync(this.#marker, "", { mode: 0o600 });
      else rmSync(this.#marker, { force: true });
    } catch (error) {
      throw diskError(error, this.#marker);
    }
  }
}

/** A container's control group goes a moment before its end is told. False: the change came in that moment. */
export async function unlessEnded(container: Container, change: () => unknown): Promise<boolean> {
  try {
    await change();
    return true;
  } catch (error) {
    if (container.processes().length > 0) throw error;
    return false;
  }
}
