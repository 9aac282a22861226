// Build cache keys. A step's key hashes the previous state, the step's action and its inputs. The next state hashes the
// previous state, that key and the resulting layer. Neither includes a timestamp. Pure.

import { hash } from "node:crypto";
import type { MountOf } from "../plan/types.ts";

export function keyOf(...parts: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(parts));
}

export function mountKey({ access, id, input }: MountOf<"cache">): string {
  return keyOf("mount", id, access, input !== undefined);
}

/** The result of a step. */
export interface StepOutcome {
  readonly id: string;
  readonly quickKey: string;
  /** Empty if the step produced no layer. */
  readonly diffId: string;
  readonly createdAtMs: number;
}

export function stateAfter(before: string, { diffId, id }: StepOutcome): string {
  return keyOf(before, id, diffId);
}
