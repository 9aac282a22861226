// Tells the leader that this host is shutting down, and waits while the leader moves tasks that have no replica
// elsewhere and hands over protected volumes. The notice is part of the node's description, so a new leader gets it too
// and a restart clears it.

import { withDeadline } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { isSwarmError } from "../proto/base/errors.ts";
import type { Logger } from "../proto/base/log.ts";
import { Notifier } from "../proto/base/notifier.ts";
import type { SessionMessage } from "../proto/gen/dispatcher.ts";

/** How long the node waits for a leader, which is enough for an election. */
const LEADER_TIMEOUT_MS = 10_000;
/** How long it waits in total for successors to pull their images and become healthy. */
const MOVE_TIMEOUT_MS = 90_000;

type Holds = Pick<SessionMessage, "awaitsHandover" | "hasMovingTasks">;

export class ShutdownNotice {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #given = new AbortController();
  readonly #changed = new Notifier();
  /** The leader's latest answer. */
  #holds: Holds | undefined;
  #isConnected = false;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = options.clock;
    this.#logger = options.logger;
  }

  /** Aborts when the shutdown begins. */
  get given(): AbortSignal {
    return this.#given.signal;
  }

  /** Called for each message of a session that was registered with the notice. */
  answered(holds: Holds): void {
    this.#holds = holds;
    this.#isConnected = true;
    this.#changed.raise();
  }

  disconnected(): void {
    this.#isConnected = false;
    this.#changed.raise();
  }

  /** Resolves when the tasks can stop, or after a timeout. Call it once. */
  give(parent: AbortSignal): Promise<void> {
    this.#given.abort();
    const isHeld = (): boolean => this.#holds === undefined || this.#holds.hasMovingTasks === true;
    return this.#waitWhile(isHeld, { ms: MOVE_TIMEOUT_MS, what: "moving tasks to other nodes", parent });
  }

  /** Call it after the tasks have stopped. */
  untilHandedOver(ms: number, parent: AbortSignal): Promise<void> {
    return this.#waitWhile(() => this.#holds?.awaitsHandover === true, { ms, what: "handing over volumes", parent });
  }

  async #waitWhile(
    isHeld: () => boolean,
    limit: { readonly ms: number; readonly what: string; readonly parent: AbortSignal },
  ): Promise<void> {
    try {
      await withDeadline({ ...limit, clock: this.#clock }, async (signal) => {
        while (isHeld()) await (this.#isConnected ? this.#changed.wait(signal) : this.#untilLeader(signal));
      });
    } catch (error) {
      if (limit.parent.aborted || !isSwarmError(error, "DeadlineExceeded")) throw error;
      this.#logger.warn("shutting down without waiting any longer", { reason: error.message });
    }
  }

  #untilLeader(parent: AbortSignal): Promise<void> {
    const bound = { clock: this.#clock, ms: LEADER_TIMEOUT_MS, what: "reaching a manager", parent };
    return withDeadline(bound, async (signal) => {
      while (!this.#isConnected) await this.#changed.wait(signal);
    });
  }
}
