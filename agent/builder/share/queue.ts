// Shares a node's build slots. Each deployer has a limit, and together they cannot take the last slots.

import { abortable } from "../../../proto/base/abort.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import type { BuildShare } from "../types.ts";

const BUILDS_MAX = 16;
const DEPLOYER_BUILDS_MAX = 12;
/** For each deployer, and for all other callers together. */
const WAITING_MAX = 256;

interface Entry {
  readonly share: BuildShare | undefined;
  readonly start: () => void;
}

export class BuildQueue {
  readonly #running = new Set<Entry>();
  /** Oldest first. Invariant: each has an obstacle. */
  readonly #waiting = new Set<Entry>();

  /** `share` is undefined for admins. Dispose of the result to release the slot. */
  async take(share: BuildShare | undefined, onWait: (why: string) => void, signal: AbortSignal): Promise<Disposable> {
    if (countOf(this.#waiting, share) >= WAITING_MAX)
      throw exhausted(`${WAITING_MAX} builds are already waiting for a slot: try again later`);
    const started = Promise.withResolvers<undefined>();
    const entry = { share, start: () => started.resolve(undefined) };
    const why = this.#obstacle(entry);
    using held = new DisposableStack();
    held.defer(() => this.#leave(entry));
    if (why === undefined) this.#running.add(entry);
    else {
      this.#waiting.add(entry);
      onWait(why);
      await abortable(started.promise, signal);
    }
    return held.move();
  }

  /** The slot goes to an admin, or else to the deployer with the fewest builds. */
  #leave(entry: Entry): void {
    this.#waiting.delete(entry);
    this.#running.delete(entry);
    const rank = ({ share }: Entry): number => (share === undefined ? -1 : countOf(this.#running, share));
    for (const next of [...this.#waiting].sort((a, b) => rank(a) - rank(b))) {
      if (this.#obstacle(next) !== undefined) continue;
      this.#waiting.delete(next);
      this.#running.add(next);
      next.start();
    }
  }

  #obstacle({ share }: Entry): string | undefined {
    const running = this.#running;
    if (share !== undefined && countOf(running, share) >= share.builds) return atLimit(share);
    if (share !== undefined && running.size - countOf(running, undefined) >= DEPLOYER_BUILDS_MAX)
      return `all ${DEPLOYER_BUILDS_MAX} slots for deployers on this manager are in use`;
    return running.size >= BUILDS_MAX ? `all ${BUILDS_MAX} slots on this node are in use` : undefined;
  }
}

export function atLimit({ builds, userName }: BuildShare): string {
  return `user ${userName} is at their limit of ${builds} at a time (user update --limit-builds)`;
}

function countOf(entries: ReadonlySet<Entry>, of: BuildShare | undefined): number {
  return [...entries].filter(({ share }) => share?.userId === of?.userId).length;
}
