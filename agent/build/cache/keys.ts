// The keys of the build cache. A step's key is made of the state before it, its action and its inputs; the state after it, of the state
// before, that key and the layer that came of it. No time is in either. Pure.

import { hash } from "node:crypto";
import type { MountOf } from "../plan/types.ts";

export function keyOf(...parts: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(parts));
}

export function mountKey({ access, id, input }: MountOf<"cache">): string {
  return keyOf("mount", id, access, input !== undefined);
}

/** What came of a step. */
export interface Outcome {
  readonly id: string;
  readonly quickKey: string;
  /** Empty: no layer. */
  readonly diffId: string;
  readonly createdAtMs: number;
}

export function stateAfter(before: string, { diffId, id }: Outcome): string {
  return keyOf(before, id, diffId);
}
