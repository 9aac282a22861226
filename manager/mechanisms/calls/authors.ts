// Records the caller as the author of every log entry that a call writes. Only writes through `authoredStore` get an
// author, because passes and timers that a call wakes inherit its async context but do not act on its behalf.

import { AsyncLocalStorage } from "node:async_hooks";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { authorOf } from "./author.ts";
import type { Store } from "../../persistence/store/store.ts";
import { withUpdate } from "../../persistence/store/with-update.ts";

type Handler = (request: unknown, context: CallContext) => Promise<unknown> | AsyncIterable<unknown>;

const calls = new AsyncLocalStorage<CallContext>();

/** Wraps the store for the handlers that are passed to `withAuthors`. */
export function authoredStore(store: Store, leaderId: string): Store {
  const update: Store["update"] = (write) => {
    const context = calls.getStore();
    return store.update(write, { author: context && authorOf(store.view(), context, leaderId) });
  };
  return withUpdate(store, update);
}

export function withAuthors<H extends object>(handlers: H): H {
  const entries = Object.entries(handlers as Record<string, Handler>).map(([name, handler]): [string, Handler] => [
    name,
    (request, context) => {
      const answer = calls.run(context, handler, request, context);
      return Symbol.asyncIterator in answer ? streamIn(context, answer) : answer;
    },
  ]);
  return Object.fromEntries(entries) as H;
}

/** A generator runs in the context of the code that calls `next`, so the call's context is restored for each item. */
function streamIn(context: CallContext, stream: AsyncIterable<unknown>): AsyncIterableIterator<unknown> {
  const items = stream[Symbol.asyncIterator]();
  return {
    next: () => calls.run(context, () => items.next()),
    return: async () => (await items.return?.()) ?? { done: true, value: undefined },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
