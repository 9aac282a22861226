// Wraps a store so that its writes go through another function. Everything else is the store's own.

import type { Store } from "./store.ts";

export function withUpdate(store: Store, update: Store["update"]): Store {
  return new Proxy(store, {
    get(target, name): unknown {
      if (name === "update") return update;
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
