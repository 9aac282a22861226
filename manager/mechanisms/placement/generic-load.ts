// Tracks one node's generic resources. Named resources are assigned by name, so that no two tasks hold the same one.
// Discrete resources are only counted.

import { resourceCount } from "../../../proto/model/service/generic-resource.ts";
import type { GenericResource } from "../../../proto/gen/specs.ts";

interface Held {
  count: number;
  /** How many tasks hold each name, normally one. */
  readonly names: Map<string, number>;
}

export class GenericLoad {
  readonly #declared: readonly GenericResource[];
  readonly #held = new Map<string, Held>();

  constructor(declared: readonly GenericResource[]) {
    this.#declared = declared;
  }

  /** Adds or subtracts a task's resources. */
  count(generic: readonly GenericResource[], by: 1 | -1): void {
    for (const { kind, count, names } of generic) {
      let held = this.#held.get(kind);
      if (held === undefined) this.#held.set(kind, (held = { count: 0, names: new Map() }));
      held.count += by * count;
      for (const name of names) {
        const holders = (held.names.get(name) ?? 0) + by;
        if (holders > 0) held.names.set(name, holders);
        else held.names.delete(name);
      }
    }
  }

  total(request: GenericResource): number {
    const declared = this.#of(request);
    return declared === undefined ? 0 : resourceCount(declared);
  }

  /** Never negative, even if the node now declares less than its tasks hold. */
  free(request: GenericResource): number {
    const declared = this.#of(request);
    if (declared === undefined) return 0;
    return declared.names.length > 0
      ? this.#freeNames(declared).length
      : Math.max(0, declared.count - this.#count(request.kind));
  }

  hasFree(requested: readonly GenericResource[]): boolean {
    return requested.every((request) => this.free(request) >= resourceCount(request));
  }

  /** Chooses the resources for a request. The node must have enough free. */
  choose(requested: readonly GenericResource[]): readonly GenericResource[] {
    return requested.map((request) => {
      const { kind } = request;
      const [count, declared] = [resourceCount(request), this.#of(request)];
      if (declared === undefined || declared.names.length === 0) return { kind, count, names: [] };
      return { kind, count: 0, names: this.#freeNames(declared).slice(0, count) };
    });
  }

  /** The part of the node's resources that can satisfy the request, which may ask for specific names. */
  #of({ kind, names }: GenericResource): GenericResource | undefined {
    const declared = this.#declared.find((each) => each.kind === kind);
    if (declared === undefined || names.length === 0) return declared;
    return { kind, count: 0, names: declared.names.filter((name) => names.includes(name)) };
  }

  #count(kind: string): number {
    return this.#held.get(kind)?.count ?? 0;
  }

  #freeNames({ kind, names }: GenericResource): readonly string[] {
    const held = this.#held.get(kind)?.names;
    return held === undefined ? names : names.filter((name) => !held.has(name));
  }
}
