// What viewers and deployers see of a node's own info.

import type { InfoResponse, ManagerInfo, StorageInfo } from "../../../proto/gen/local.ts";
import type { HistoryGap, HistoryReach } from "../../../proto/gen/past.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";
import { type Mask, each, maskOf, omitted } from "./mask.ts";
import { nodeDescription } from "./objects.ts";
import { addressPools } from "./specs.ts";

/** A user with stacks gets the counts of the tasks that they see on the node, and of those tasks' images. */
export function visibleInfo(info: InfoResponse, scope: Scope | undefined): InfoResponse {
  if (scope === undefined) return masked(info);
  const tasks = scope.view.tasks
    .byNode(info.nodeId)
    .filter((task) => task.status.state === TaskState.RUNNING && scope.sees("task", task));
  const images = new Set(tasks.map(({ spec }) => spec.container.image)).size;
  return { ...masked(info), containersRunning: tasks.length, images };
}

const masked: Mask<InfoResponse> = maskOf<InfoResponse>()(
  [
    ...([
      "state",
      "locked",
      "error",
      "version",
      "nodeId",
      "nodeAddr",
      "advertiseAddr",
      "clusterId",
      "isManager",
    ] as const),
    ...(["managers", "managerCount", "nodeCount", "containersRunning", "images", "stateDir", "cgroupVersion"] as const),
    "strictChecks",
  ],
  {
    description: nodeDescription,
    managerList: each(maskOf<ManagerInfo>()(["nodeId", "addr", "leader", "reachable", "learner", "version"], {})),
    history: maskOf<HistoryReach>()(["fromMs", "diskBytes"], {
      gaps: each(maskOf<HistoryGap>()(["fromMs", "toMs"], {})),
    }),
    redis: omitted,
    storage: maskOf<StorageInfo>()(["driver", "reason", "fileSystem", "defaultSizeBytes"], {}),
    defaultAddressPools: addressPools,
  },
);
