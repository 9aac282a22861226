// Names a volume of a recovery.

import type { RecoveredVolume } from "../../../proto/gen/recovery.ts";

/** If each node had its own copy, the volume is listed once per node, so the title includes the host name. */
export function recoveredVolumeTitle({ hostname, name }: RecoveredVolume): string {
  return hostname === "" ? name : `${name} (${hostname})`;
}
