// Finds the slots that the option failover-group links. Read-only.

import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { failoverGroupKey } from "../../../../proto/model/volume/failover-group.ts";
import { isPerSlot } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type ServiceSlot, hasOneSlot, slotsOf } from "../placement/slots.ts";
import { homedMounts } from "../uses.ts";

/**
 * Includes the slot itself. Replicas with a volume each are meant to run apart, so such a volume is linked only to those
 * of the same slot. `upcoming` overrides the stored services.
 */
export function groupMatesOf(
  tx: ReadTx,
  { service, slot }: ServiceSlot,
  upcoming: readonly NormalizedService[] = [],
): readonly ServiceSlot[] {
  return membershipsOf(service).flatMap(({ isBySlot, key }) => {
    const stored = tx.services.byFailoverGroup(key).filter(({ id }) => !upcoming.some((each) => each.id === id));
    return [...upcoming, ...stored]
      .filter((other) => membershipsOf(other).some((each) => each.key === key && each.isBySlot === isBySlot))
      .flatMap((other) => slotsOf(tx, other).filter((each) => !isBySlot || each.slot === slot));
  });
}

function membershipsOf(service: NormalizedService): readonly { readonly key: string; readonly isBySlot: boolean }[] {
  return homedMounts(service).flatMap((mount) => {
    const key = failoverGroupKey(service.spec, mount);
    return key === undefined ? [] : [{ key, isBySlot: isPerSlot(mount) && !hasOneSlot(service) }];
  });
}
