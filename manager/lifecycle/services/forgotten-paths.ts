// Finds the host paths whose homes a removal would lose. Until an upgrade is finished, only a service's tasks record
// them (manager/mechanisms/volumes/host-paths/last-task.ts), and the tasks are deleted with the service.

import { HOST_PATH_HOMES } from "../../../proto/model/features.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { pathsRecordedBy } from "../../mechanisms/volumes/host-paths/last-task.ts";

/** Returns one line for each path. A service that only one node can run returns to that node in any case. */
export function forgottenPaths(view: ReadTx, isRemoved: (service: NormalizedService) => boolean): readonly string[] {
  if (isMigrated(view, HOST_PATH_HOMES.level)) return [];
  return deployedServices(view)
    .filter(isRemoved)
    .flatMap(({ id, spec }) => {
      const paths = new Set(view.tasks.byService(id).flatMap((task) => pathsRecordedBy(view, task)));
      const nodes =
        paths.size === 0 ? [] : view.nodes.all().filter((node) => meetsPlacement(node, spec.task.placement));
      return (nodes.length > 1 ? [...paths] : []).map(
        (path) =>
          `if service ${spec.name} is created again, it may start without its data in ${path} on another node, unless you finish the upgrade first`,
      );
    });
}
