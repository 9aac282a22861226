// Build cache keys. A step's key hashes the previous state, the step's action and its inputs. The next state hashes the
// previous state, that key and the resulting layer. Neither includes a timestamp. Pure.

import { hash } from "node:crypto";
import { CACHE_NAMESPACE_ARG } from "../../../proto/model/image/build-job.ts";
import type { MountOf } from "../plan/types.ts";
import type { BuildRequest } from "../types.ts";

const SUFFIX_LENGTH = 24;

export function keyOf(...parts: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(parts));
}

type Scoped = Pick<BuildRequest, "restriction">;

/**
 * Every key of a deployer's build ends with this. An imported cache chooses its own keys, so the scope must be
 * recognizable in a key and not only hashed into it.
 */
export function scopeSuffix({ restriction }: Scoped): string {
  return restriction === undefined ? "" : keyOf("scope", restriction.cacheScope).slice(0, SUFFIX_LENGTH);
}

/** The key of a cache record. */
export function recordKey(request: Scoped, ...parts: readonly unknown[]): string {
  const suffix = scopeSuffix(request);
  return keyOf(...parts).slice(suffix.length) + suffix;
}

/** The part of a key that separates one project's cache mounts from another's. Empty for the default namespace. */
export function mountNamespace({ args }: Pick<BuildRequest, "args">): readonly string[] {
  const namespace = args?.get(CACHE_NAMESPACE_ARG) ?? "";
  return namespace === "" ? [] : [namespace];
}

export function mountKey(
  request: Scoped & Pick<BuildRequest, "args">,
  { access, id, input }: MountOf<"cache">,
): string {
  return recordKey(request, "mount", id, access, input !== undefined, ...mountNamespace(request));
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
