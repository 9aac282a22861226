// What one build does side by side. The first failure is the build's and stops the rest; the build ends when all of it has.

import { setMaxListeners } from "node:events";
import { Group } from "../../proto/base/group.ts";

export interface Work {
  readonly signal: AbortSignal;
  /** Nobody need wait for the answer. */
  spawn<Value>(make: () => Promise<Value>): Promise<Value>;
  /** The same, once for each key, however many ask. */
  once<Key, Value>(make: (key: Key) => Promise<Value>): (key: Key) => Promise<Value>;
}

export async function together<T>(parent: AbortSignal, main: (work: Work) => Promise<T>): Promise<T> {
  const group = new Group(parent);
  const { signal } = group;
  setMaxListeners(0, signal);
  const spawn = <Value>(make: () => Promise<Value>): Promise<Value> => {
    // Off the caller's stack, which a long chain of stages would overflow.
    const promise = Promise.resolve()
      .then(() => signal.throwIfAborted())
      .then(make);
    group.spawn(() => promise.then(() => undefined));
    return promise;
  };
  const result = spawn(() => main({ signal, spawn, once: (make) => remembered((key) => spawn(() => make(key))) }));
  await group.join();
  return result;
}

function remembered<Key, Value extends object>(make: (key: Key) => Value): (key: Key) => Value {
  const known = new Map<Key, Value>();
  return (key) => {
    const value = known.get(key) ?? make(key);
    known.set(key, value);
    return value;
  };
}
