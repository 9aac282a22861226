// Writes a tar archive in memory. It is meant for the demo image and tests, which are small.

import { memberBlocks, TAR_END, type TarMember } from "../../../proto/base/tar-blocks.ts";

export type { TarMember };

/** Returns `members` in order, followed by the end-of-archive marker. */
export function writeTar(members: readonly TarMember[]): Buffer {
  return Buffer.concat([...members.flatMap(memberBlocks), TAR_END]);
}
