// What a program can store and say, as one number: its level. Managers and nodes of two releases work side by side during an upgrade,
// and an older one drops what it does not know; so what is new is listed here, and stored only once every manager knows it. How that is
// kept is docs/decisions/0037.

/** The version of this tsswarm, as package.json has it. */
export const VERSION = "0.3.0";

/** The first release of each level, from level 1. */
const FIRST_RELEASES = ["0.1.0", "0.2.0", "0.3.0"] as const;

/** Of this program. */
export const LEVEL: number = FIRST_RELEASES.length;

export interface Program {
  readonly level: number;
  /** Empty: not known. */
  readonly version: string;
}

export const THIS_PROGRAM: Program = { level: LEVEL, version: VERSION };

/** The first release that has the level. */
export function releaseOf(level: number): string {
  return FIRST_RELEASES[level - 1] ?? `of level ${level}`;
}

/** Of the program with this version, as nodes report it. What cannot be read counts as the first one; what is newer knows all of ours. */
export function levelOfVersion(version: string): number {
  const asked = partsOf(version);
  return Math.max(1, FIRST_RELEASES.findLastIndex((first) => !isBefore(asked, partsOf(first))) + 1);
}

/** One that says nothing of itself is the first release. */
export function programOf(said: Program | undefined): Program {
  return said === undefined || said.level === 0 ? { level: 1, version: releaseOf(1) } : said;
}

function partsOf(version: string): readonly number[] {
  const [, ...parts] = /^v?(\d{1,9})\.(\d{1,9})\.(\d{1,9})/.exec(version) ?? [];
  return parts.map(Number);
}

function isBefore(a: readonly number[], b: readonly number[]): boolean {
  if (a.length === 0) return true;
  const at = b.findIndex((part, place) => part !== a[place]);
  return at >= 0 && (a[at] ?? 0) < (b[at] ?? 0);
}
