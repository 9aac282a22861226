// Gives each local named volume one copy under `up`, as it has on one host, and in a stack that fails over. It notes
// where tasks get a copy per node.

import { asWarning } from "../../../../proto/base/warning.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { whySpreads } from "../../../../proto/model/service/spread.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { locationOf } from "../location.ts";
import type { StackScope } from "../stack/scope.ts";
import type { Service } from "../types.ts";
import { fileOfVolume } from "../../../../proto/model/volume/project-volumes.ts";

export function withSingleCopies(
  spec: NormalizedServiceSpec,
  service: Service,
  scope: StackScope,
): NormalizedServiceSpec {
  const { mounts } = spec.task.container;
  const local = mounts
    .filter(({ volumePerNode, volumeSingleCopy }) => volumePerNode !== true && volumeSingleCopy !== true)
    .filter((mount) => storageKindOf(mount) === "local" && !isTemplate(mount.source));
  const spreads = whySpreads(spec);
  const note = ({ source }: Mount, advice: string): void =>
    scope.notes.add(
      locationOf(service, "volumes"),
      asWarning("replicas-apart", `each node has its own copy of volume ${source}, ${advice}`),
    );
  // Only a home can fail over. The options of failover give a service's volume one, but not a job's.
  if (spec.failover !== undefined && spreads === undefined) {
    const needsOne = (mount: Mount): boolean => local.includes(mount) && (scope.reading.isUp || isJob(spec));
    return withMounts(
      spec,
      mounts.map((mount) => (needsOne(mount) ? { ...mount, volumeSingleCopy: true } : mount)),
    );
  }
  if (!scope.reading.isUp) {
    if (spreads === undefined && (peakReplicas(spec) ?? 1) > 1)
      for (const mount of local.filter((each) => hasOtherUsers(each, service, scope)))
        note(mount, 'so replicas may not see what other services write: "tsswarm up" runs them all on one copy');
    return spec;
  }
  // Most writable files are configuration that lacks `:ro`, which must not pull tasks onto one node.
  const isFile = ({ source: name }: Mount): boolean => fileOfVolume({ name, stack: scope.stack }) !== undefined;
  const hasSeveral = (peakReplicas(spec) ?? 1) > 1;
  const isApart = hasSeveral || spec.task.placement.constraints.length > 0;
  const isSingle = (mount: Mount): boolean => spreads === undefined && !(isFile(mount) && isApart);
  for (const mount of local)
    if (spreads !== undefined)
      note(mount, `because of ${spreads}: to share the data, remove that or use a file server`);
    else if (hasSeveral && isFile(mount) && !mount.readOnly)
      note(
        mount,
        `because of its replicas: to share the file, list ${mount.target} under x-tsswarm.single_copy_volumes`,
      );
  return withMounts(
    spec,
    mounts.map((mount) => (local.includes(mount) ? { ...mount, volumeSingleCopy: isSingle(mount) } : mount)),
  );
}

function hasOtherUsers({ target }: Mount, service: Service, { model }: StackScope): boolean {
  const key = service.volumes?.find((each) => each.target === target)?.source;
  const users = Object.values(model.services ?? {}).filter(({ volumes }) =>
    volumes?.some(({ source }) => source === key),
  );
  return users.length > 1;
}
