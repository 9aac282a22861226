// Finds the homes that are linked to a volume through its services. Read-only.

import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { failoverGroupOf } from "../../../../proto/model/volume/sized.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isAdmitted } from "../admission.ts";
import { copyId, isHome } from "../copies.ts";
import { slotsOn } from "../placement/rule.ts";
import { distinctSlots } from "../placement/slots.ts";
import { storedHomeOf } from "../requirements.ts";
import { mountsNamed, nextTaskOf, usesOf } from "../uses.ts";
import { groupMatesOf } from "./failover-group.ts";
import { linkedSlots } from "./group.ts";

type Copies = readonly NormalizedVolumeCopy[];

/** The homes on its node that the linked slots use. A mount that the node would reject links nothing. */
export function linkedHomes(tx: ReadTx, source: NormalizedVolumeCopy): Copies {
  const [first] = slotsOn(tx, source);
  const homes = (first === undefined ? [] : linkedSlots(tx, first)).flatMap(({ service, slot }) =>
    usesOf(service, nextTaskOf(service, slot))
      .flatMap(({ name }) => tx.volumes.get(copyId({ name, nodeId: source.nodeId })) ?? [])
      .filter((copy) => isHome(copy) && isAdmitted(tx, service, copy)),
  );
  return [...new Set(homes)];
}

/** The homes, on any node, of the volumes that the option failover-group links to these. */
export function namedGroupHomes(tx: ReadTx, sources: Copies): Copies {
  const mates = sources.flatMap((source) => slotsOn(tx, source)).flatMap((user) => groupMatesOf(tx, user));
  const homes = distinctSlots(mates).flatMap(({ service, slot }) => {
    const task = nextTaskOf(service, slot);
    return usesOf(service, task)
      .filter(({ name }) => mountsNamed(service, task, name).some((mount) => failoverGroupOf(mount) !== undefined))
      .flatMap(({ name }) => storedHomeOf(tx, service, name) ?? []);
  });
  return [...new Set(homes)];
}
