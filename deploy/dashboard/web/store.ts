// A value outside the component tree that components can follow.

import { useLayoutEffect, useState } from "preact/hooks";

export class Store<T> {
  #value: T;
  readonly #listeners = new Set<(value: T) => void>();

  constructor(value: T) {
    this.#value = value;
  }

  get(): T {
    return this.#value;
  }

  set(value: T): void {
    this.#value = value;
    for (const listener of this.#listeners) listener(value);
  }

  subscribe(listener: (value: T) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

const resets: (() => void)[] = [];

/** A store for the user's input or the cluster's data, which is emptied when the user signs out or changes. */
export function userStore<T>(empty: T): Store<T> {
  const store = new Store(empty);
  resets.push(() => store.set(empty));
  return store;
}

export function resetUserStores(): void {
  for (const reset of resets) reset();
}

export function useStore<T>(store: Store<T>): T {
  const [, setValue] = useState(() => store.get());
  useLayoutEffect(() => {
    // Preact would call a value that is a function.
    const update = (): void => setValue(() => store.get());
    update();
    return store.subscribe(update);
  }, [store]);
  return store.get();
}
