// Lets code act on each message of a request stream before its reader gets it.

/** If `before` fails, so does the read. */
export function onEachRequest<T>(
  requests: AsyncIterable<T>,
  before: (request: T) => void | Promise<void>,
): AsyncIterable<T> {
  const source = requests[Symbol.asyncIterator]();
  // A generator's `return` would wait for a pending message and leave the source open, so this is a plain iterator.
  const passed: AsyncIterator<T> = {
    next: async () => {
      const next = await source.next();
      if (next.done !== true) await before(next.value);
      return next;
    },
    return: async () => (await source.return?.()) ?? { done: true, value: undefined },
  };
  return { [Symbol.asyncIterator]: () => passed };
}
