// `volume use`: makes one copy of a volume its home. Only records change, and the passes then move the tasks.

import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { UseVolumeRequest, VolumeHomeResponse } from "../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { awaitsActivation, lineageOf } from "../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../proto/model/volume/replica-health.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { dataTitle, isOnHost } from "../../../proto/model/volume/host-path.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { claimantsOf } from "../../mechanisms/volumes/admission.ts";
import { copyOn, putCopies, withHome } from "../../mechanisms/volumes/copies.ts";
import { activateCopy } from "../../mechanisms/volumes/epochs/activate.ts";
import { relativesOf, whyBlocked } from "../../mechanisms/volumes/epochs/blocked.ts";
import { conflictsOf } from "../../mechanisms/volumes/epochs/conflicts.ts";
import { nodeArgument } from "../../mechanisms/volumes/remedies/options.ts";
import { adviceFor } from "../../mechanisms/volumes/remedies/remedies.ts";
import { servicesOn } from "../../mechanisms/volumes/replicas/desired.ts";
import { findNode } from "../nodes/nodes.ts";
import { findService } from "../services/services.ts";
import { checkVolumeStart } from "../../mechanisms/volumes/operations/sources.ts";

export function useVolume(tx: WriteTx, { name, nodeRef, serviceRef }: UseVolumeRequest): VolumeHomeResponse {
  checkVolumeName(name);
  const node = findNode(tx, nodeRef);
  const hostname = nodeName(node);
  const copy = usableCopy(tx, node, name);
  const services = chosenServices(tx, node, { name, serviceRef });
  checkVolumeStart(tx, { kind: "activation", volume: name });
  const isOutdated = !awaitsActivation(copy) && whyBlocked(tx, copy) !== undefined;
  const replaced = replacedHomes(tx, copy, services);
  if (isOutdated || replaced.some(({ activation, disk }) => (activation ?? disk)?.lineage))
    activateCopy(tx, copy, { services, now: tx.atMs, ...(awaitsActivation(copy) ? copy.activation : {}) });
  // The copy is recorded as having data even if it is empty, because a home without data would be released as unused.
  else putCopies(tx, withHome(tx, { ...copy, hasData: true }, services));
  for (const other of conflictsOf(tx, name))
    tx.volumes.update({ ...other, inConflict: false, stale: other.stale || !isVolumeReplica(other) });
  const warnings = [
    ...(isOutdated
      ? [
          asWarning(
            "chosen-copy",
            `volume ${name} on node ${hostname} lacks any changes that were made on another node`,
          ),
        ]
      : []),
    ...(copy.hasData || isOnHost(copy)
      ? []
      : [asWarning("chosen-copy", `volume ${name} on node ${hostname} is empty`)]),
    ...(isDown(node) ? [asWarning("chosen-copy", `node ${hostname} is down`)] : []),
  ];
  return { nodeId: node.id, hostname, services, warnings };
}

/** Throws if a service would stay behind on a copy that this one retires. */
function replacedHomes(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  services: readonly string[],
): readonly NormalizedVolumeCopy[] {
  const others = tx.volumes.byName(copy.name).filter(({ id }) => id !== copy.id);
  const replaced = others.filter(({ homeOf }) => homeOf.some((name) => services.includes(name)));
  const retired = [...replaced.filter((home) => lineageOf(home) !== ""), ...relativesOf(tx, copy)];
  const left = retired.flatMap((home) => servicesOn(tx, home)).find(({ spec }) => !services.includes(spec.name));
  if (left === undefined) return replaced;
  throw preconditionError(
    `service ${left.spec.name} also uses volume ${copy.name}, which has only one current copy since it was moved, replicated or restored: leave out --service`,
  );
}

function usableCopy(tx: ReadTx, node: NormalizedNode, name: string): NormalizedVolumeCopy {
  const copy = copyOn(tx, node, name);
  const where = `node ${nodeName(node)}`;
  if (copy.shared)
    throw preconditionError(`volume ${name} on ${where} is on a file server or a plugin: shared storage has no home`);
  if (isVolumeReplica(copy))
    throw preconditionError(
      `volume ${name} on ${where} is a replica: promote it with "tsswarm volume failover ${name} --node ${nodeArgument(tx, copy)}"`,
    );
  if (copy.missing || (copy.retirement !== undefined && !copy.reported))
    throw preconditionError(`volume ${name} is missing from ${where}: ${adviceFor(tx, { ...copy, missing: true })}`);
  if (tx.volumes.get(copy.id) !== undefined) return copy;
  throw notFound(`${where} has no volume ${name}: "tsswarm volume ls --cluster" lists the copies`);
}

/** Selects the services that have a home for the volume, including removed ones, and those that need one. */
export function chosenServices(
  tx: ReadTx,
  node: NormalizedNode,
  { name, serviceRef }: Pick<UseVolumeRequest, "name" | "serviceRef">,
): readonly string[] {
  const homed = tx.volumes.byName(name).flatMap(({ homeOf }) => homeOf);
  const all = [...new Set([...homed, ...claimantsOf(tx, node, name)])].sort();
  const rule = "only writable volumes of single-replica services and per-slot volumes have a home";
  if (serviceRef === "") {
    if (all.length > 0) return all;
    throw preconditionError(`no service needs a home for ${dataTitle(name)}: ${rule}`);
  }
  const service = all.includes(serviceRef) ? serviceRef : findService(tx, serviceRef).spec.name;
  if (all.includes(service)) return [service];
  throw preconditionError(`service ${service} needs no home for ${dataTitle(name)}: ${rule}`);
}
