// The store checks this gate before it writes anything that the first release does not know.
// manager/lifecycle/membership/format-levels.ts implements it from the managers' versions.

import type { Feature } from "../../../proto/model/feature-finder.ts";

export interface LevelGate {
  /** Returns a user-facing reason why the feature cannot be stored yet, or undefined if it can. */
  rejection(feature: Feature): string | undefined;
}

/** For a state that no other manager shares. */
export const OPEN_GATE: LevelGate = { rejection: () => undefined };
