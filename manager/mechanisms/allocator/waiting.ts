// Wait lists: the IDs of blocked objects, indexed by the resource that each is waiting for.

export class WaitList {
  readonly #ids = new Map<string, Set<string>>();
  readonly #waitsFor = new Map<string, string>();

  /** Replaces any earlier wait of this ID. */
  park(id: string, thing: string): void {
    this.forget(id);
    this.#waitsFor.set(id, thing);
    const ids = this.#ids.get(thing) ?? new Set();
    ids.add(id);
    this.#ids.set(thing, ids);
  }

  forget(id: string): void {
    const thing = this.#waitsFor.get(id);
    if (thing === undefined) return;
    this.#waitsFor.delete(id);
    const ids = this.#ids.get(thing);
    ids?.delete(id);
    if (ids?.size === 0) this.#ids.delete(thing);
  }

  /** Removes and returns the resource's waiters. */
  wake(thing: string): readonly string[] {
    const ids = [...(this.#ids.get(thing) ?? [])];
    for (const id of ids) this.forget(id);
    return ids;
  }
}
