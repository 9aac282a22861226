// How the programs introduce themselves. The version itself stands with the levels, because managers say it to each other.

import { VERSION } from "../proto/model/levels.ts";

export { VERSION };

/** `tsswarm version 0.3.0` */
export function versionLine(program: string): string {
  return `${program} version ${VERSION}`;
}
