// Whether one run of a container is paused. Changes take turns, so that no pause slips between a thaw and the kill that it is for.

import type { Container } from "../../../native/index.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { conflict } from "../errors.ts";

export class Freezer {
  readonly #container: Container;
  readonly #turn = new Slots(1);
  #isPaused: boolean;
  #isKilled = false;

  constructor(container: Container, { isPaused }: { readonly isPaused: boolean }) {
    this.#container = container;
    this.#isPaused = isPaused;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  pause(signal: AbortSignal): Promise<void> {
    const container = this.#container;
    return this.#turn.run(async () => {
      if (this.#isPaused) throw conflict(`container ${container.id} is already paused`);
      if (this.#isKilled || !(await unlessEnded(container, () => container.pause(signal))))
        throw conflict(`container ${container.id} is not running`);
      this.#isPaused = true;
    }, signal);
  }

  /** After one `forKill` it cannot be paused again. */
  thaw({ forKill }: { readonly forKill: boolean }, signal: AbortSignal): Promise<void> {
    return this.#turn.run(async () => {
      if (this.#isPaused) await unlessEnded(this.#container, () => this.#container.unpause(signal));
      this.#isPaused = false;
      this.#isKilled ||= forKill;
    }, signal);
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
