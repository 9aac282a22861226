// Lists the current task of each slot of a service and the earlier tasks of one slot, and explains why tasks wait.

import { type NormalizedNode, type NormalizedService, normalizeTask } from "../../../../../proto/model/objects.ts";
import { meetsConstraint, parseConstraint } from "../../../../../proto/model/service/constraint.ts";
import { isFailed } from "../../../../../proto/model/task/state.ts";
import { matches } from "../../../api/search.ts";
import type { Explanation, ServiceTasks } from "../../../api/services.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import { taskRow } from "../task-row.ts";
import { type Slot, firstByRank, isWaiting, outdatedTest, slotsOf } from "./slots.ts";
import type { ViewContext } from "../../handlers.ts";

export const SLOTS_MAX = 200;
const EARLIER_MAX = 50;

export function serviceTasks(
  snapshot: Snapshot,
  service: NormalizedService,
  { open = "", search = "" }: { readonly open?: string; readonly search?: string },
): ServiceTasks {
  const all = slotsOf(snapshot.tasksOf(service.id));
  const isMatch = ({ current }: Slot): boolean => {
    const { error, id, image, name, node, status } = taskRow(snapshot, current);
    return matches(search, [id, name, node, image, status.label, error]);
  };
  const matching = search === "" ? all : all.filter(isMatch);
  const rank = ({ current }: Slot): number =>
    isFailed(current.status.state) ? 0 : isWaiting(snapshot, current) ? 1 : 2;
  const isOutdated = outdatedTest(snapshot, service);
  return {
    total: all.length,
    matching: matching.length,
    slots: firstByRank(matching, SLOTS_MAX, rank).map(({ current, key, others }) => ({
      key,
      task: taskRow(snapshot, current),
      isWaiting: isWaiting(snapshot, current),
      isOutdated: isOutdated(current),
      earlierCount: others.length,
      earlier: key === open ? others.slice(0, EARLIER_MAX).map((task) => taskRow(snapshot, task)) : [],
    })),
  };
}

export async function explainWaiting(
  { control, signal, snapshot }: ViewContext,
  { id }: NormalizedService,
): Promise<readonly Explanation[]> {
  if (!snapshot.tasksOf(id).some((task) => isWaiting(snapshot, task))) return [];
  const { tasks } = await control.why({ ref: id }, { signal });
  return tasks.flatMap(({ reason, remedies, task, verdicts }) =>
    task === undefined || !isWaiting(snapshot, normalizeTask(task))
      ? []
      : {
          taskId: task.id,
          reason,
          remedies,
          verdicts: verdicts.map(({ hostname, nodeId, refusals }) => ({
            nodeId,
            node: hostname,
            rejections: refusals,
            missingLabels: missingLabels(snapshot.nodes.get(nodeId), task.spec?.placement?.constraints),
          })),
        },
  );
}

function missingLabels(node: NormalizedNode | undefined, constraints: readonly string[] = []): [string, string][] {
  return constraints
    .map(parseConstraint)
    .filter((each) => node !== undefined && each.equal && !meetsConstraint(node, each))
    .flatMap(({ subject, value }) => (subject.kind === "nodeLabel" ? [[subject.label, value]] : []));
}
