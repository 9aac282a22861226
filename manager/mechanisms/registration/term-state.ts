// What the passes, workers and handlers of one leader share in memory. Handlers are built again for each limited user's
// call, so they cannot hold such state themselves. Each term gets a new instance, so nothing carries over.

export class TermState {
  readonly #instances = new Map<new () => unknown, unknown>();

  /** Returns this term's only instance of the class. */
  of<T>(Type: new () => T): T {
    return this.#instances.getOrInsertComputed(Type, () => new Type()) as T;
  }
}
