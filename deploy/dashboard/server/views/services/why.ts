// Requests the managers' explanations for a service's waiting tasks.

import { type NormalizedService, normalizeTask } from "../../../../../proto/model/objects.ts";
import type { Explanation } from "../../../api/services.ts";
import type { ViewContext } from "../../handlers.ts";
import { isWaiting } from "./slots.ts";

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
          })),
        },
  );
}
