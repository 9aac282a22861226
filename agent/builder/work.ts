// Runs the concurrent tasks of one build. The first failure fails the build and cancels the rest. The build ends when
// all tasks have finished.

import { setMaxListeners } from "node:events";
import { Group } from "../../proto/base/task-group.ts";

export interface WorkGroup {
  readonly signal: AbortSignal;
  /** The caller does not have to await the result. */
  spawn<Value>(make: () => Promise<Value>): Promise<Value>;
  /** Like spawn, but runs only once per key. */
  once<Key, Value>(make: (key: Key) => Promise<Value>): (key: Key) => Promise<Value>;
}

export async function withWorkGroup<T>(parent: AbortSignal, main: (work: WorkGroup) => Promise<T>): Promise<T> {
  const group = new Group(parent);
  const { signal } = group;
  setMaxListeners(0, signal);
  const spawn = <Value>(make: () => Promise<Value>): Promise<Value> => {
    // Run outside the caller's stack, which a long chain of stages would overflow.
    const promise = Promise.resolve()
      .then(() => signal.throwIfAborted())
      .then(make);
    group.spawn(() => promise.then(() => undefined));
    return promise;
  };
  const result = spawn(() => main({ signal, spawn, once: (make) => memoized((key) => spawn(() => make(key))) }));
  await group.join();
  return result;
}

function memoized<Key, Value extends object>(make: (key: Key) => Value): (key: Key) => Value {
  const known = new Map<Key, Value>();
  return (key) => {
    const value = known.get(key) ?? make(key);
    known.set(key, value);
    return value;
  };
}
