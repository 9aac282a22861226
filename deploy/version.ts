// Formats the `--version` output. VERSION is defined with the format levels, because managers exchange it.

import { VERSION } from "../proto/model/levels.ts";

export { VERSION };

/** For example, `tsswarm version 0.5.0`. */
export function versionLine(program: string): string {
  return `${program} version ${VERSION}`;
}
