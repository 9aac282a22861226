// Checks calls that are forwarded to a leader of an older release, which would silently drop fields that it does not
// know.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { FeatureFinder } from "../../../proto/model/feature-finder.ts";
import { type ReleaseInfo, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { newestFeatureOf } from "../../../proto/model/request-features.ts";

/** `call` is a unary call, or one message of a request stream. Throws FailedPrecondition if the leader would drop part of it. */
export function checkLeaderSupports(
  call: { readonly name: string; readonly request: unknown },
  leader: ReleaseInfo & { readonly addr: string },
  finder?: FeatureFinder,
): void {
  const feature = newestFeatureOf(call.name, [call.request], finder);
  if (feature === undefined || feature.level <= leader.level) return;
  throw preconditionError(
    `${feature.what} needs every manager at tsswarm ${firstReleaseOfLevel(feature.level)} or later; the leader at ${leader.addr} runs ` +
      `${leader.version}: upgrade it first`,
  );
}
