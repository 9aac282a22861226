// Serves the views and streams of one signed-in user.

import { childSignal } from "../../../proto/base/abort.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Params, ViewState } from "../api/protocol.ts";
import type { Access } from "./access.ts";
import { STREAMS, VIEWS } from "./calls.ts";
import { Feed } from "./cluster/feed.ts";
import { readPast } from "./cluster/past.ts";
import { failureOf } from "./failure.ts";
import type { StreamHandler, ViewHandler } from "./handlers.ts";

export interface ViewRequest {
  readonly name: string;
  readonly params: Params;
  readonly atMs?: number | undefined;
}

export interface StreamRequest {
  readonly name: string;
  readonly params: Params;
  readonly input: AsyncIterable<unknown>;
}

export class Account {
  /** Aborts when the user must be signed out, with the reason. */
  readonly signal: AbortSignal;
  readonly #access: Access;
  readonly #feed: Feed;

  constructor(access: Access) {
    this.signal = access.signal;
    this.#access = access;
    this.#feed = new Feed(access);
    void this.#feed.run(access.signal);
  }

  /** Yields the current state whenever it may have changed. A slow reader skips states. */
  async *view({ atMs, name, params }: ViewRequest, signal: AbortSignal): AsyncGenerator<ViewState<unknown>> {
    const handler = name === "status" ? undefined : (named(VIEWS, name) as ViewHandler<Params, unknown>);
    const changed = new Notifier();
    const raise = (): void => changed.raise();
    this.#feed.listeners.add(raise);
    const timer = handler?.everyMs === undefined ? undefined : setInterval(raise, handler.everyMs);
    try {
      for (;;) {
        const { current, status } = this.#feed;
        if (handler === undefined) yield { value: status };
        else if (current !== undefined) {
          try {
            const [control, local] = [await current.client.control(), await current.client.local()];
            const live = { snapshot: current.snapshot, control, local, isPast: false, nowMs: Date.now(), signal };
            yield {
              value: await handler.load(atMs === undefined ? live : await readPast(local, atMs, signal), params),
            };
          } catch (error) {
            yield { error: failureOf(error) };
          }
          if (atMs !== undefined) return;
        }
        await systemClock.sleep(handler?.throttleMs ?? 250, signal);
        await changed.wait(signal);
      }
    } finally {
      clearInterval(timer);
      this.#feed.listeners.delete(raise);
    }
  }

  async *stream({ input, name, params }: StreamRequest, parent: AbortSignal): AsyncGenerator {
    const handler = named(STREAMS, name) as StreamHandler<Params, unknown>;
    const call = childSignal(parent);
    const { signal } = call;
    const snapshot = async (): Promise<NonNullable<Feed["current"]>["snapshot"]> => {
      while (this.#feed.current === undefined) await systemClock.sleep(100, signal);
      return this.#feed.current.snapshot;
    };
    try {
      yield* handler({ client: this.#access.connect(signal), env: this.#access.env, snapshot, input, signal }, params);
    } finally {
      call.abort();
      call.release();
    }
  }
}

function named(handlers: object, name: string): unknown {
  if (!Object.hasOwn(handlers, name)) throw invalid(`unknown request "${name}": reload the page`);
  return (handlers as Readonly<Record<string, unknown>>)[name];
}
