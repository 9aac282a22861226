// Where the rules for host paths differ from those for volumes. A volume's name means the same data on every node, but
// unrelated services use the same path, such as /data, each on its own node. Read-only.

import { isWithin } from "../../../../proto/base/path.ts";
import { HostStorage } from "../../../../proto/gen/volumes.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { isHostPath } from "../../../../proto/model/volume/host-path.ts";
import { isSingleReplica } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hasStarted } from "../uses.ts";
import { onOwnExport } from "./exports.ts";

type Copies = readonly NormalizedVolumeCopy[];

/** The local copies of the path that may hold the service's data. */
export function localCopiesFor(tx: ReadTx, service: NormalizedService, path: string): Copies {
  const all = tx.volumes.byName(path);
  if (all.some(({ hostStorage }) => hostStorage === HostStorage.SOCKET)) return [];
  return all.filter((copy) => !copy.shared && (isAllowed(tx, service, copy) || hasRunOn(tx, service, copy)));
}

/** If the service's data at the path is on a file server, returns the copies of the nodes that mount its export. */
export function servedCopiesFor(tx: ReadTx, service: NormalizedService, path: string): Copies {
  const served = tx.volumes.byName(path).filter(({ hostStorage }) => hostStorage === HostStorage.FILE_SERVER);
  if (served.length === 0 || isGlobal(service.spec)) return [];
  const isAlone = tx.services.byVolume(path).every(({ id }) => id === service.id);
  const isOwn = (copy: NormalizedVolumeCopy): boolean => copy.hasData && (isAlone || hasRunOn(tx, service, copy));
  const isUsed = served.some((copy) => isOwn(copy) || (!copy.missing && isAllowed(tx, service, copy)));
  return isUsed ? onOwnExport(tx, service, served).toSorted((a, b) => (a.id < b.id ? -1 : 1)) : [];
}

/** The service's homes at host paths, including those that it no longer mounts. */
export function pathHomesOf(tx: ReadTx, { spec }: Pick<NormalizedService, "spec">): Copies {
  return tx.volumes
    .byServiceName(spec.name)
    .filter(({ hasData, homeOf, name }) => isHostPath(name) && hasData && homeOf.includes(spec.name));
}

/** A mount that changes from /srv/app/db to /srv/app, or back, still has the same files. */
export function nestedHomeOf(tx: ReadTx, service: NormalizedService, path: string): NormalizedVolumeCopy | undefined {
  if (!isSingleReplica(service.spec)) return undefined;
  return pathHomesOf(tx, service)
    .filter(({ missing, name }) => !missing && (isWithin(name, path) || isWithin(path, name)))
    .sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs)[0];
}

function isAllowed(tx: ReadTx, { spec }: NormalizedService, { nodeId }: NormalizedVolumeCopy): boolean {
  const node = tx.nodes.get(nodeId);
  return node !== undefined && meetsPlacement(node, spec.task.placement);
}

function hasRunOn(tx: ReadTx, { id }: NormalizedService, { nodeId }: NormalizedVolumeCopy): boolean {
  return tx.tasks.byNode(nodeId).some((task) => task.serviceId === id && hasStarted(task));
}
