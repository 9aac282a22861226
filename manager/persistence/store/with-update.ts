// Wraps a store so that its writes or reads go through another function. Everything else is the store's own.

import type { Store } from "./store.ts";

export function withUpdate(store: Store, update: Store["update"]): Store {
  return withMembers(store, { update });
}

export function withMembers(store: Store, members: Partial<Pick<Store, "update" | "view">>): Store {
  return new Proxy(store, {
    get(target, name): unknown {
      if (Object.hasOwn(members, name)) return Reflect.get(members, name);
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
