// Keeps one view up to date for all of a user's pages that show it.

import { Backoff } from "../../../../proto/base/backoff.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import type { ViewState } from "../../api/protocol.ts";
import { failureOf } from "../failure.ts";
import type { Budget } from "./budget.ts";
import { Changes } from "./changes.ts";
import { scoped } from "./connection.ts";
import type { Feed } from "./feed.ts";
import type { Loader, ViewSpec } from "./load.ts";
import { isTransient } from "../../../client/follow.ts";

const THROTTLE_MS = 150;
/** A view whose calls are slow is loaded less often, which spares the managers. */
const PAUSE = { perLoadMs: 4, maxMs: 3_000 } as const;
const RETRY = { firstMs: 500, maxMs: 10_000, random: systemRandom } as const;
/** The last value hides this many failures, because a call can fail before the feed notices an election. */
const HIDDEN_FAILURES = 1;

export interface ViewDeps {
  readonly feed: Feed;
  readonly loader: Loader;
  readonly budget: Budget;
  readonly clock: Clock;
}

export class SharedView {
  readonly #spec: ViewSpec;
  readonly #deps: ViewDeps;
  readonly #changes = new Changes();
  #state: ViewState<unknown> | undefined;

  constructor(spec: ViewSpec, deps: ViewDeps) {
    this.#spec = spec;
    this.#deps = deps;
  }

  states(signal: AbortSignal): AsyncGenerator<ViewState<unknown>, never> {
    return this.#changes.follow(() => this.#state, signal);
  }

  /** Resolves when the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { epoch } = this.#deps.feed;
      const failure = await scoped([signal, epoch], (until) => this.#follow(until)).catch(failureOf);
      if (!epoch.aborted) {
        this.#set({ error: failure });
        return;
      }
      if (this.#state !== undefined) this.#set({});
    }
  }

  async #follow(signal: AbortSignal): Promise<never> {
    const { budget, clock, feed } = this.#deps;
    const { handler } = this.#spec;
    const backoff = new Backoff(RETRY);
    const wake = new Notifier();
    signal.addEventListener("abort", feed.changes.subscribe(wake), { once: true });
    let cancelTimer: (() => void) | undefined;
    signal.addEventListener("abort", () => cancelTimer?.(), { once: true });
    let loaded: readonly unknown[] | undefined;
    wake.raise();
    for (let isFirst = true; ;) {
      await wake.wait(signal);
      if (!this.#mayLoad()) continue;
      const inputs = this.#inputs();
      if (loaded?.length === inputs.length && loaded.every((input, at) => input === inputs[at])) continue;
      cancelTimer?.();
      let startMs = 0;
      const load = (): Promise<boolean> => {
        startMs = clock.monotonicMs();
        loaded = this.#inputs();
        return this.#load(backoff.tries, signal);
      };
      const isDone: boolean = await (isFirst ? load() : budget.run(load, signal));
      isFirst = this.#state?.value === undefined && !isDone;
      if (isDone) backoff.reset();
      const dueMs = isDone ? this.#intervalMs() : backoff.nextMs();
      const expire = (): void => {
        loaded = undefined;
        wake.raise();
      };
      if (dueMs !== undefined) cancelTimer = clock.after(dueMs, expire);
      const pauseMs = Math.min(PAUSE.maxMs, (clock.monotonicMs() - startMs) * PAUSE.perLoadMs);
      await clock.sleep(isDone ? Math.max(handler.throttleMs ?? THROTTLE_MS, pauseMs) : THROTTLE_MS, signal);
    }
  }

  #intervalMs(): number | undefined {
    const { everyMs, perNodeMs = 0 } = this.#spec.handler;
    if (everyMs === undefined || this.#spec.atMs !== undefined) return undefined;
    return Math.max(everyMs, perNodeMs * (this.#deps.feed.state?.snapshot.nodes.size ?? 0));
  }

  /** While the watch is down, a value stays as it is. */
  #mayLoad(): boolean {
    const { feed } = this.#deps;
    if (this.#spec.atMs !== undefined || feed.isCurrent) return true;
    return this.#state?.value === undefined && (feed.state !== undefined || feed.isDown);
  }

  /** The view is loaded again when one of these changes. */
  #inputs(): readonly unknown[] {
    const { atMs, handler, params } = this.#spec;
    const { isDown, revision, state } = this.#deps.feed;
    if (atMs !== undefined) return [];
    return [state, isDown, ...((state && handler.dependsOn?.(state.snapshot, params)) ?? [revision])];
  }

  /** Returns false after a temporary error. */
  async #load(failures: number, signal: AbortSignal): Promise<boolean> {
    const { feed, loader } = this.#deps;
    try {
      const value = await loader.load(this.#spec, signal);
      signal.throwIfAborted();
      this.#set({ value });
      return true;
    } catch (thrown) {
      signal.throwIfAborted();
      const [error, value] = [failureOf(thrown), this.#state?.value];
      const isTemporary = isTransient(thrown) || isSwarmError(thrown, "ResourceExhausted");
      if (!isTemporary) this.#set({ error });
      else if (value !== undefined)
        this.#set(feed.isCurrent && failures >= HIDDEN_FAILURES ? { value, error } : { value });
      else if (feed.isCurrent || feed.isDown) this.#set({ error });
      return !isTemporary;
    }
  }

  #set(state: ViewState<unknown>): void {
    this.#state = state;
    this.#changes.raise();
  }
}
