// Checks that the daemon knows a setting, because an older one would drop it without an error.

import { SwarmError } from "../../proto/base/errors.ts";
import type { ServiceSpec } from "../../proto/gen/specs.ts";
import type { Feature } from "../../proto/model/feature-finder.ts";
import { ISOLATION_SETTINGS, MOUNT_OPTIONS, features } from "../../proto/model/features.ts";
import { firstReleaseOfLevel, levelOfVersion } from "../../proto/model/levels.ts";
import { ROUTE_FEATURES } from "../../proto/model/routes/features.ts";
import { withKeptSettings } from "../../proto/model/service/kept-settings.ts";
import type { OperationClient } from "./operation.ts";

/** Throws FailedPrecondition if a spec has privileges, routes or the like, and the daemon is too old for them. */
export async function checkIsolationKnown(
  context: OperationClient,
  specs: readonly (ServiceSpec | undefined)[],
): Promise<void> {
  const used = specs
    .flatMap((spec) => features.in("service", { spec: spec && withKeptSettings(spec, undefined) }))
    .toSorted((a, b) => b.level - a.level)
    .find(
      (each) =>
        (each.level > MOUNT_OPTIONS.level && each.otherwise === "refuse") ||
        ISOLATION_SETTINGS.includes(each) ||
        ROUTE_FEATURES.includes(each) ||
        each === MOUNT_OPTIONS,
    );
  if (used !== undefined) await requireFeature(context, used);
}

/** Throws FailedPrecondition if the daemon is too old. */
export async function requireFeature(context: OperationClient, feature: Feature): Promise<void> {
  const { version } = await (await context.local()).version({}, { signal: context.signal });
  if (levelOfVersion(version) >= feature.level) return;
  throw new SwarmError(
    "FailedPrecondition",
    `${feature.what} needs tsswarm ${firstReleaseOfLevel(feature.level)} or later, and the local daemon runs ${version}: upgrade it first`,
  );
}
