// Watches one volume's fence from the daemon: it restarts a guard process that was killed, and makes frozen containers
// refuse connections, which the kernel would otherwise accept and leave hanging.

import type { Fence } from "../../../native/index.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { Guard, SetRefusing } from "./types.ts";

const CHECK_MS = 500;
const CONTAINERS_MAX = 256;

interface GuardDeps {
  readonly volume: string;
  readonly fence: Fence;
  /** The file in which the keeper stores a lease's deadline. */
  readonly termPath: (leaseId: string) => string;
  readonly setRefusing: SetRefusing;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class FenceGuard implements Guard {
  readonly #deps: GuardDeps;
  /** By container ID. One that is not listed may still be refusing for an earlier daemon. */
  readonly #refusing = new BoundedMap<string, boolean>(CONTAINERS_MAX);
  #stop = new AbortController();
  #watched: Promise<unknown> = Promise.resolve();
  #wasExpired = false;

  constructor(deps: GuardDeps) {
    this.#deps = deps;
  }

  setDeadline(bootMs: number): void {
    this.#deps.fence.setDeadline(bootMs);
  }

  follow(leaseId: string): void {
    this.#deps.fence.follow(this.#deps.termPath(leaseId));
  }

  get isFixed(): boolean {
    return this.#deps.fence.isFixed;
  }

  async start(): Promise<void> {
    const { clock, fence, logger, volume } = this.#deps;
    const { signal } = (this.#stop = new AbortController());
    const onRetry = (error: unknown, attempt: number): void => {
      if (attempt === 1) logger.error("failed to guard a volume; retrying", { volume, error: errorText(error) });
    };
    const watch = async (): Promise<never> => {
      for (;;) {
        await clock.sleep(CHECK_MS, signal);
        await retry({ clock, signal, delay: CHECK_MS, onRetry }, async () => {
          await fence.enforce();
          await this.#follow(fence.isExpired);
        });
      }
    };
    // The watch rejects only when it is stopped.
    await fence.enforce().finally(() => void (this.#watched = watch().catch(() => undefined)));
  }

  kill(): void {
    this.#deps.fence.kill();
  }

  async lift(signal: AbortSignal): Promise<void> {
    this.#stop.abort();
    await this.#watched;
    await this.#deps.fence.lift(signal);
    await this.#follow(false);
  }

  async #follow(isExpired: boolean): Promise<void> {
    const { fence, logger, setRefusing, volume } = this.#deps;
    const members = fence.members();
    if (isExpired !== this.#wasExpired && members.length > 0)
      logger.warn(isExpired ? "a volume's lease has expired; its writers are frozen" : "a volume's writers run again", {
        volume,
      });
    this.#wasExpired = isExpired;
    for (const { id, pid } of members)
      if (pid !== undefined && this.#refusing.get(id) !== isExpired && (await setRefusing({ id, pid }, isExpired)))
        this.#refusing.set(id, isExpired);
  }
}

/** Holds the fences of a group's volumes to one deadline. */
export function groupGuard(guards: readonly Guard[]): Guard {
  // A retry must not overlap with a call that is still running, so a failure waits for the others.
  const all = async (call: (guard: Guard) => Promise<void>): Promise<void> => {
    const calls = guards.map(call);
    await Promise.allSettled(calls);
    await Promise.all(calls);
  };
  return {
    setDeadline: (bootMs) => guards.forEach((guard) => guard.setDeadline(bootMs)),
    follow: (leaseId) => guards.forEach((guard) => guard.follow(leaseId)),
    get isFixed() {
      return guards.some((guard) => guard.isFixed);
    },
    start: () => all((guard) => guard.start()),
    kill: () => guards.forEach((guard) => guard.kill()),
    lift: (signal) => all((guard) => guard.lift(signal)),
  };
}
