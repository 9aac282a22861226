// Finds the newest feature that requests need. The client checks it against its daemon, and a manager against the leader.

import type { Feature, FeatureFinder } from "./feature-finder.ts";
import { features } from "./features.ts";
import { type CallName, REQUEST_OBJECTS } from "./request-objects.ts";
import { withKeptSettings } from "./service/kept-settings.ts";

/** Features that may be left out do not count. */
export function newestFeatureOf(
  call: string,
  requests: readonly unknown[],
  finder: FeatureFinder = features,
): Feature | undefined {
  return requests
    .flatMap((request) => REQUEST_OBJECTS[call as CallName]?.(request as never) ?? [])
    .flatMap(([kind, parts]) => finder.in(kind, { ...parts, spec: parts.spec && withoutResets(parts.spec) }))
    .filter(({ otherwise }) => otherwise === "refuse")
    .sort((a, b) => b.level - a.level)[0];
}

/** An older peer has none of these settings, so a request to remove one or turn it off loses nothing. */
function withoutResets(spec: object): object {
  const settings: object = withKeptSettings(spec, undefined);
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== false));
}
