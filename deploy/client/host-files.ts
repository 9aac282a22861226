// Converts between this host's files and those of Linux containers. Only Windows differs.

export const IS_WINDOWS: boolean = process.platform === "win32";

const TYPE_BITS = 0o170000;
/** Separators, drives and streams, names that Windows shortens, and devices. */
const NOT_A_WINDOWS_NAME = /[\\:*?"<>|]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;

/** Windows has no executable bit, so as in Docker, every file gets one and only its owner may write it. */
export function linuxMode(mode: number): number {
  return IS_WINDOWS ? (mode & TYPE_BITS) | (mode & 0o644) | 0o111 : mode;
}

/** Returns the path with "/" as its separator. */
export function linuxPath(path: string): string {
  return IS_WINDOWS ? path.replaceAll("\\", "/") : path;
}

/** Whether one element of a Linux path is also exactly one element of a path on this host. */
export function isHostName(name: string): boolean {
  return !IS_WINDOWS || !NOT_A_WINDOWS_NAME.test(name);
}
