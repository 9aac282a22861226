// Decides whether a service's anonymous volumes are kept (proto/model/volume/anonymous.ts).

import type { Mount, ServiceSpec } from "../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../proto/model/service/mode.ts";
import { hasKeptVolumes, isKeptVolume } from "../../proto/model/volume/anonymous.ts";
import { isSingleReplica } from "../../proto/model/volume/storage.ts";
import type { ReadTx } from "../store/tx.ts";

/** Several replicas are usually interchangeable, so they are tied to their nodes only on request. */
export function keepsAnonymousVolumes(spec: NormalizedServiceSpec): boolean {
  if (isJob(spec) || spec.anonymousVolumes === "discard") return false;
  return spec.anonymousVolumes === "keep" || isGlobal(spec) || isSingleReplica(spec) || hasKeptVolumes(spec);
}

/** The mounts of kept volumes that still have a home for a service of this name, which may have been removed. */
export function keptMountsWithData(view: ReadTx, { name, task }: ServiceSpec): readonly Mount[] {
  const hasHome = ({ source }: Mount): boolean =>
    view.volumes.byServiceName(name).some((copy) => copy.name.startsWith(source.replace("{{.Task.Slot}}", "")));
  return (task?.container?.mounts ?? []).filter((mount) => isKeptVolume(mount) && hasHome(mount));
}
