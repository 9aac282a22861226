// Decides whether a service's anonymous volumes are kept (proto/model/volume/anonymous.ts).

import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { peakReplicas } from "../../../proto/model/service/autoscale.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { hasKeptVolumes } from "../../../proto/model/volume/anonymous.ts";
import { isSingleReplica } from "../../../proto/model/volume/storage.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * A kept volume ties its task to a node. Several replicas are usually interchangeable, so their volumes are kept only
 * on request, or if the service already has kept ones.
 */
export function keepsAnonymousVolumes(spec: NormalizedServiceSpec): boolean {
  if (isJob(spec) || spec.anonymousVolumes === "discard") return false;
  return spec.anonymousVolumes === "keep" || isGlobal(spec) || isSingleReplica(spec) || hasKeptVolumes(spec);
}

/**
 * Whether the volumes of the service's existing tasks are kept. At 0 replicas, the count that those tasks ran at
 * decides, so that stopping several replicas does not tie them to their nodes.
 */
export function keepsVolumesOfTasks(view: ReadTx, { id, spec }: NormalizedService): boolean {
  if (peakReplicas(spec) !== 0) return keepsAnonymousVolumes(spec);
  const ran = revisionsOf(view, id).find((revision) => peakReplicas(revision.spec) !== 0)?.spec ?? spec;
  return keepsAnonymousVolumes({ ...spec, mode: ran.mode, autoscale: ran.autoscale });
}
