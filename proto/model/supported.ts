// Rejects programs older than the preceding release. Nothing else guards against them: they would drop settings that
// they do not know, such as a route's password. Every connection between two programs therefore passes this check.

import { preconditionError } from "../base/errors.ts";
import { OLDEST_LEVEL, type ReleaseInfo, VERSION, firstReleaseOfLevel } from "./levels.ts";

/** The release that a peer of unknown version is taken for if it lacks something that the oldest supported one has. */
export const UNSUPPORTED_RELEASE: ReleaseInfo = { level: OLDEST_LEVEL - 1, version: "" };

const OLDEST = firstReleaseOfLevel(OLDEST_LEVEL);

const WAY_FORWARD = `upgrade every node to ${OLDEST} first, or stop all daemons and upgrade them together`;

/** Returns why the peer cannot work with this release, or undefined if it can. `peer` starts the sentence. */
export function whyTooOld(
  peer: string,
  { level, version }: ReleaseInfo,
  remedy: string = WAY_FORWARD,
): string | undefined {
  if (level >= OLDEST_LEVEL) return undefined;
  return `${peer} runs ${version === "" ? `a tsswarm before ${OLDEST}` : `tsswarm ${version}`}, and ${VERSION} works only with ${OLDEST} or later: ${remedy}`;
}

/** Throws FailedPrecondition with the message of `whyTooOld`. */
export function checkSupported(peer: string, release: ReleaseInfo, remedy?: string): void {
  const why = whyTooOld(peer, release, remedy);
  if (why !== undefined) throw preconditionError(why);
}
