// The values of `--on-volume-unavailable` as users write them, and what a request means for the stored setting. The policy in force is
// `volumePolicyOf` in storage.ts.

import { VolumePolicy } from "../gen/specs.ts";
import type { WholeServiceSpec } from "./objects.ts";

/** "default" is for services only: it selects the cluster's policy. */
export const VOLUME_POLICIES: Readonly<Record<"wait" | "empty" | "default", VolumePolicy>> = {
  wait: VolumePolicy.WAIT,
  empty: VolumePolicy.EMPTY,
  default: VolumePolicy.DEFAULT,
};

type WithPolicy = Pick<WholeServiceSpec, "onVolumeUnavailable">;

/** Whether the spec chooses a policy of its own. */
export function setsVolumePolicy(spec: WithPolicy | undefined): boolean {
  return (spec?.onVolumeUnavailable ?? VolumePolicy.DEFAULT) !== VolumePolicy.DEFAULT;
}

/** The spec to store. Clients that do not know the setting send none, which keeps that of `before`; DEFAULT is stored as absent. */
export function withKeptVolumePolicy<T extends WithPolicy>(asked: T, before: WithPolicy | undefined): T {
  const policy = asked.onVolumeUnavailable ?? before?.onVolumeUnavailable;
  return { ...asked, onVolumeUnavailable: policy === VolumePolicy.DEFAULT ? undefined : policy };
}
