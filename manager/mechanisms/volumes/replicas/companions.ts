// Finds the volumes that fail over together.

import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId, isHome } from "../copies.ts";
import { groupFinder } from "../failover/group.ts";
import { leaseOf, leasedCopies } from "../failover/leases.ts";
import { linkedHomes } from "../links/homes.ts";
import { nextTaskOf, usesOf } from "../uses.ts";
import { servicesOn } from "./desired.ts";
import { promotable } from "./promotion.ts";

type Copies = readonly NormalizedVolumeCopy[];

/** Returns `source`, the homes that the same tasks need, and the linked homes that can go to the same node. */
export function withCompanions(tx: ReadTx, source: NormalizedVolumeCopy): Copies {
  const canJoin = (copies: Copies): boolean =>
    copies.every(awaitsActivation) ||
    promotable(tx, source).some(({ nodeId }) =>
      copies.every((copy) => promotable(tx, copy).some((replica) => replica.nodeId === nodeId)),
    );
  return linkedHomes(tx, source).reduce(
    (group, home) => {
      const larger = withNeeded(tx, [...group, home]);
      return canJoin(larger) ? larger : group;
    },
    withNeeded(tx, [source, ...inseparableFrom(tx, source)]),
  );
}

/**
 * The homes that a failover must not leave behind: those under the same lease, and during a failover all of its group,
 * some of which may be active already.
 */
function inseparableFrom(tx: ReadTx, source: NormalizedVolumeCopy): Copies {
  if (awaitsActivation(source)) return groupFinder(tx)(source)?.homes ?? [];
  const lease = leaseOf(tx, source);
  return lease?.armed === true ? leasedCopies(tx, lease).filter(isHome) : [];
}

/** Adds the other homes on the node that the same tasks need. */
function withNeeded(tx: ReadTx, copies: Copies): Copies {
  const group = new Map(copies.map((copy) => [copy.id, copy]));
  // A map's iteration includes the entries that are added meanwhile.
  for (const copy of group.values()) {
    for (const service of servicesOn(tx, copy)) {
      const slots = Math.max(1, replicasOf(service.spec) ?? 1);
      for (let slot = 1; slot <= slots; slot += 1) {
        const names = usesOf(service, nextTaskOf(service, slot)).map(({ name }) => name);
        if (!names.includes(copy.name)) continue;
        const homes = names.flatMap((name) => tx.volumes.get(copyId({ name, nodeId: copy.nodeId })) ?? []);
        for (const home of homes.filter(isHome)) group.set(home.id, home);
      }
    }
  }
  return [...group.values()];
}
