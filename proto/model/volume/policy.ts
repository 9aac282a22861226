// The values of `--on-volume-unavailable`, and how a request changes the stored setting. `volumePolicyOf` in storage.ts
// gives the effective policy.

import { VolumePolicy } from "../../gen/specs.ts";
import type { NormalizedServiceSpec } from "../objects.ts";

/** "default" is for services only: it selects the cluster's policy. */
export const VOLUME_POLICIES: Readonly<Record<"wait" | "empty" | "default", VolumePolicy>> = {
  wait: VolumePolicy.WAIT,
  empty: VolumePolicy.EMPTY,
  default: VolumePolicy.DEFAULT,
};

type WithPolicy = Pick<NormalizedServiceSpec, "onVolumeUnavailable">;

/** Whether the spec overrides the cluster's policy. */
export function setsVolumePolicy(spec: WithPolicy | undefined): boolean {
  return (spec?.onVolumeUnavailable ?? VolumePolicy.DEFAULT) !== VolumePolicy.DEFAULT;
}

/**
 * Returns the spec to store. An absent setting keeps the value in `before`. DEFAULT is stored as
 * absent.
 */
export function mergeVolumePolicy<T extends WithPolicy>(requested: T, before: WithPolicy | undefined): T {
  const policy = requested.onVolumeUnavailable ?? before?.onVolumeUnavailable;
  return { ...requested, onVolumeUnavailable: policy === VolumePolicy.DEFAULT ? undefined : policy };
}
