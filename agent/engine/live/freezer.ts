// Pauses and unpauses one run of a container. Changes are serialized, so that a pause cannot slip in between a thaw and
// the kill that follows it. A user's pause survives a daemon restart, but the daemon's own pause (for a commit) does
// not.

import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Container } from "../../../native/index.ts";
import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { logFailure } from "../errors.ts";
import type { EngineDeps } from "../deps.ts";
import type { LentFreezer } from "../types.ts";

/** Exists in the container's directory for the whole duration of the daemon's own pause. */
const MARKER_FILE = "paused-by-daemon";
/** How long a user's pause waits for the daemon's own to end. */
const OWN_PAUSE_WAIT_MS = 2_000;
const POLL_MS = 20;

export class Freezer {
  readonly #container: Container;
  readonly #deps: Pick<EngineDeps, "clock" | "logger" | "signal">;
  readonly #marker: string;
  readonly #turn = new Semaphore(1);
  #pausedBy: "user" | "daemon" | undefined;
  #isKilled = false;

  constructor(container: Container, deps: Pick<EngineDeps, "clock" | "logger" | "signal">, dir: string) {
    this.#container = container;
    this.#deps = deps;
    this.#marker = join(dir, MARKER_FILE);
  }

  get isPaused(): boolean {
    return this.#pausedBy !== undefined;
  }

  /** The daemon's own pause ends by itself, so an exec or attach may wait it out instead of failing. */
  get isPausedByUser(): boolean {
    return this.#pausedBy === "user";
  }

  /** Takes over from an earlier daemon, and ends the pause if that daemon caused it. */
  adopt(): void {
    if (!this.#container.isPaused()) return;
    this.#pausedBy = existsSync(this.#marker) ? "daemon" : "user";
    if (this.#pausedBy === "daemon") this.#thawNow();
  }

  async pause(by: "user" | "daemon"): Promise<void> {
    const container = this.#container;
    const { clock, signal } = this.#deps;
    // During a snapshot, a user would be told that the container is already paused, and it would then run again.
    const untilMs = clock.monotonicMs() + OWN_PAUSE_WAIT_MS;
    if (by === "user")
      while (this.#pausedBy === "daemon" && clock.monotonicMs() < untilMs) await clock.sleep(POLL_MS, signal);
    return this.#turn.run(async () => {
      if (this.isPaused) throw preconditionError(`container ${container.id} is already paused`);
      this.#mark(by);
      if (this.#isKilled || !(await unlessExited(container, () => container.pause(signal))))
        throw preconditionError(`container ${container.id} is not running`);
      this.#pausedBy = by;
      if (by === "user") return;
      if (signal.aborted) this.#thawNow();
      else signal.addEventListener("abort", this.#thawNow, { once: true });
    }, signal);
  }

  /** Other changes wait until the loan ends. The marker lets the next daemon thaw what a killed borrower left frozen. */
  lend(): Promise<LentFreezer | undefined> {
    const container = this.#container;
    const lent = Promise.withResolvers<LentFreezer | undefined>();
    const hold = async (): Promise<void> => {
      if (this.isPaused || this.#isKilled) return;
      if (!existsSync(this.#marker)) this.#mark("daemon");
      await new Promise<void>((release) => lent.resolve({ file: container.thawControl().file, release }));
      if (container.isPaused()) await unlessExited(container, () => container.unpause(new AbortController().signal));
    };
    this.#turn.run(hold, this.#deps.signal).then(() => lent.resolve(undefined), lent.reject);
    return lent.promise;
  }

  /** After a thaw with `forKill`, the container cannot be paused again. */
  thaw({ forKill }: { readonly forKill: boolean }): Promise<void> {
    return this.#turn.run(async () => {
      await this.#thaw();
      this.#isKilled ||= forKill;
    }, this.#deps.signal);
  }

  /**
   * Returns false if the daemon no longer owns the pause. Rejects if the daemon is stopping, in which case the pause
   * ended early.
   */
  endOwnPause(): Promise<boolean> {
    return this.#turn.run(async () => {
      if (this.#pausedBy !== "daemon") return false;
      await this.#thaw();
      return true;
    }, this.#deps.signal);
  }

  async #thaw(): Promise<void> {
    if (!this.isPaused) return;
    this.#deps.signal.removeEventListener("abort", this.#thawNow);
    await unlessExited(this.#container, () => this.#container.unpause(new AbortController().signal));
    this.#pausedBy = undefined;
    rmSync(this.#marker, { force: true });
  }

  /** Skips the lock, because the daemon is starting or stopping and accepts no other change. */
  readonly #thawNow = (): void => {
    this.#thaw().catch(logFailure(this.#deps, { id: this.#container.id, what: "unpause a container after a commit" }));
  };

  /**
   * Clears any stale marker from an earlier run or a failed pause, which would make a user's pause look like the
   * daemon's.
   */
  #mark(by: "user" | "daemon"): void {
    try {
      if (by === "daemon") writeFileSync(this.#marker, "", { mode: 0o600 });
      else rmSync(this.#marker, { force: true });
    } catch (error) {
      throw wrapDiskFullError(error, this.#marker);
    }
  }
}

/**
 * A container's cgroup disappears shortly before its exit is reported. Returns false if `change` failed in that window.
 */
export async function unlessExited(container: Container, change: () => unknown): Promise<boolean> {
  try {
    await change();
    return true;
  } catch (error) {
    if (container.processes().length > 0) throw error;
    return false;
  }
}
