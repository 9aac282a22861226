// Runs the concurrent tasks of one build. The first failure fails the build and cancels the rest. The build ends when
// all tasks have finished.

import { setMaxListeners } from "node:events";
import { cached } from "../../proto/base/cached.ts";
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
  const once = <Key, Value>(make: (key: Key) => Promise<Value>): ((key: Key) => Promise<Value>) => {
    const started = new Map<Key, Promise<Value>>();
    return (key) => cached(started, key, () => spawn(() => make(key)));
  };
  const result = spawn(() => main({ signal, spawn, once }));
  await group.join();
  return result;
}
