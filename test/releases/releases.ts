// The earlier releases. Each has a fixture in the directory named after its commit, and upgrade tests start from each.

export interface EarlierRelease {
  readonly commit: string;
  readonly version: string;
  /** Its format level (proto/model/levels.ts). */
  readonly level: number;
}

/** Oldest first. */
export const RELEASES: readonly EarlierRelease[] = [
  { commit: "74fe8e6", version: "0.1.0", level: 1 },
  { commit: "6356769", version: "0.2.0", level: 2 },
  { commit: "c0a5cdb4", version: "0.3.0", level: 3 },
  { commit: "864aa135f", version: "0.4.0", level: 4 },
];

/** The environment variable that limits the upgrade tests to one release, by its version or commit. */
export const UPGRADE_FROM = "TSSWARM_UPGRADE_FROM";

/** Returns the releases that match `name`, or all of them if it is empty. Throws for an unknown name. */
export function releasesNamed(name: string = process.env[UPGRADE_FROM] ?? ""): readonly EarlierRelease[] {
  const found = RELEASES.filter(({ commit, version }) => ["", commit, version].includes(name));
  if (found.length > 0) return found;
  throw new Error(`no release ${name}; ${UPGRADE_FROM} can be ${RELEASES.map(({ version }) => version).join(" or ")}`);
}
