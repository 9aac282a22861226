// Finds the copies of a volume that hold its current data.

import { type VolumeCopy, VolumeDisk_State } from "../../gen/volumes.ts";
import { diskStateOf } from "./epoch.ts";

/** Among copies of one name: the homes or, without one, those that could become one. Several hold unrelated data. */
export function currentAmong<Copy extends VolumeCopy>(copies: readonly Copy[]): readonly Copy[] {
  const homes = copies.filter(({ homeOf }) => homeOf.length > 0);
  if (homes.length > 0) return homes;
  const usable = copies.filter((copy) => !copy.stale && diskStateOf(copy) === VolumeDisk_State.ACTIVE);
  return usable.some(({ hasData }) => hasData) ? usable.filter(({ hasData }) => hasData) : usable;
}
