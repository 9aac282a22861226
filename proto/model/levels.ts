// Format levels: one number for what a release can store and send. Two releases run side by side during an upgrade, and
// the older one drops fields that it does not know. New features are therefore stored only once every manager supports
// their level. See decision 0037 in docs/internals/decisions.

import { loadSemverCoerce } from "../base/on-demand.cjs";

/** Must match package.json. */
export const VERSION = "0.5.0";

/** The first release of each level, starting at level 1. */
const FIRST_RELEASES = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"] as const;

/** The level of this binary. */
export const LEVEL: number = FIRST_RELEASES.length;

/** The level of the preceding release. No older program may run beside this one (supported.ts). */
export const OLDEST_LEVEL: number = LEVEL - 1;

export interface ReleaseInfo {
  readonly level: number;
  /** Empty if unknown. */
  readonly version: string;
}

export const THIS_RELEASE: ReleaseInfo = { level: LEVEL, version: VERSION };

/** The first release that supports the level. */
export function firstReleaseOfLevel(level: number): string {
  return FIRST_RELEASES[level - 1] ?? `with format level ${level}`;
}

/** The level of a version that a node reports. An unparsable version is level 1, and a newer one has our level. */
export function levelOfVersion(version: string): number {
  // Nearly every peer has our own version, and the CLI starts faster if it need not load the library for that.
  if (version === VERSION) return LEVEL;
  // Coercion drops a suffix such as "-rc.1", because a release candidate has the level of its release.
  const release = /^v?\d+\.\d+\.\d/.test(version) ? loadSemverCoerce()(version) : null;
  return release === null ? 1 : Math.max(1, FIRST_RELEASES.findLastIndex((first) => release.compare(first) >= 0) + 1);
}

export function releaseOfVersion(version: string): ReleaseInfo {
  return { level: levelOfVersion(version), version };
}

/** A peer that reports no level is the first release. */
export function releaseInfoOrFirst(reported: ReleaseInfo | undefined): ReleaseInfo {
  return reported === undefined || reported.level === 0 ? { level: 1, version: firstReleaseOfLevel(1) } : reported;
}
