// Checks that the daemon knows a setting, because an older one would drop it without an error.

import { SwarmError } from "../../proto/base/errors.ts";
import type { ServiceSpec } from "../../proto/gen/specs.ts";
import type { Feature } from "../../proto/model/feature-finder.ts";
import { ISOLATION_SETTINGS, MOUNT_OPTIONS, features } from "../../proto/model/features.ts";
import { firstReleaseOfLevel, levelOfVersion } from "../../proto/model/levels.ts";
import type { Context } from "./context.ts";

/** Throws FailedPrecondition if a spec has privileges, new mount options or the like, and the daemon is too old for them. */
export async function checkIsolationKnown(
  context: Context,
  specs: readonly (ServiceSpec | undefined)[],
): Promise<void> {
  const used = specs
    .flatMap((spec) => features.in("service", { spec }))
    .find((each) => ISOLATION_SETTINGS.includes(each) || each === MOUNT_OPTIONS);
  if (used !== undefined) await checkDaemonSupports(context, used);
}

/** Throws FailedPrecondition if the daemon is too old. */
export async function checkDaemonSupports(context: Context, feature: Feature): Promise<void> {
  const { version } = await (await context.local()).version({}, { signal: context.signal });
  if (levelOfVersion(version) >= feature.level) return;
  throw new SwarmError(
    "FailedPrecondition",
    `${feature.what} needs tsswarm ${firstReleaseOfLevel(feature.level)} or later, and the local daemon runs ${version}: upgrade it first`,
  );
}
