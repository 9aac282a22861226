// Puts the name of who called on every entry that a call writes, whichever handler writes it. Only writes through `signingStore` are named:
// passes and timers that a call wakes inherit its context, and write in nobody's name.

import { AsyncLocalStorage } from "node:async_hooks";
import type { CallContext } from "../../proto/rpc/caller.ts";
import { authorOf } from "../control/author.ts";
import type { Store } from "../store/store.ts";

type Handler = (request: unknown, context: CallContext) => Promise<unknown> | AsyncIterable<unknown>;

const calls = new AsyncLocalStorage<CallContext>();

/** The store for the handlers that `withAuthors` is given. */
export function signingStore(store: Store, leaderId: string): Store {
  const members = [{ nodeId: leaderId, isLeader: true }];
  const update: Store["update"] = (write) => {
    const context = calls.getStore();
    return store.update(write, { author: context && authorOf(store.view(), context, members) });
  };
  return new Proxy(store, {
    get(target, name): unknown {
      if (name === "update") return update;
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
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

/** A generator runs in the context of whoever asks for its next item. */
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
