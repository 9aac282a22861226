// Keeps the records of host paths in step with tasks and services. A node reports which volumes have files, but only
// tasks show which host paths have data.

import { HostStorage } from "../../../../proto/gen/volumes.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../../proto/model/objects.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { slotOfVolume } from "../backups/users.ts";
import { copyOn } from "../copies.ts";
import { hasStarted, writablePathsOf } from "../uses.ts";

/** The records to write once the task has started. A global service has its own copy on each node, and needs none. */
export function filledPaths(
  tx: ReadTx,
  {
    service,
    task,
    node,
  }: { readonly service: NormalizedService; readonly task: NormalizedTask; readonly node: NormalizedNode },
): readonly NormalizedVolumeCopy[] {
  if (isGlobal(service.spec) || !hasStarted(task)) return [];
  return writablePathsOf(task, service.spec)
    .map((path) => copyOn(tx, node, path))
    .filter(
      ({ hasData, hostStorage, missing, stale }) =>
        !hasData && !stale && !missing && hostStorage !== HostStorage.SOCKET,
    )
    .map((copy) => ({ ...copy, hasData: true }));
}

/** Returns the record without the services that now declare it shared storage, or undefined if there are none. */
export function withoutSharers(tx: ReadTx, copy: NormalizedVolumeCopy): NormalizedVolumeCopy | undefined {
  const declares = (service: NormalizedService | undefined): boolean =>
    service?.spec.task.container.mounts.some(
      (mount) =>
        mount.sharedStorage === true &&
        slotOfVolume(service, { ...mount, sharedStorage: undefined }, copy.name) !== undefined,
    ) === true;
  const homeOf = copy.homeOf.filter((name) => !isOnHost(copy) || !declares(liveServiceNamed(tx, name)));
  return homeOf.length === copy.homeOf.length
    ? undefined
    : { ...copy, homeOf, hasData: homeOf.length > 0 && copy.hasData, missing: homeOf.length > 0 && copy.missing };
}
