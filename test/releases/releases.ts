// The earlier releases. Each has a fixture in the folder named after its commit, and upgrade tests start from each.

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
];
