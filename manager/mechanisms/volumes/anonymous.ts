// Decides whether a service's anonymous volumes are kept (proto/model/volume/anonymous.ts).

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { hasKeptVolumes } from "../../../proto/model/volume/anonymous.ts";
import { isSingleReplica } from "../../../proto/model/volume/storage.ts";

/**
 * A kept volume ties its task to a node. Several replicas are usually interchangeable, so their volumes are kept only
 * on request, or if the service already has kept ones.
 */
export function keepsAnonymousVolumes(spec: NormalizedServiceSpec): boolean {
  if (isJob(spec) || spec.anonymousVolumes === "discard") return false;
  return spec.anonymousVolumes === "keep" || isGlobal(spec) || isSingleReplica(spec) || hasKeptVolumes(spec);
}
