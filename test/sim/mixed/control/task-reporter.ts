// The part of a worker that tells a restored manager which tasks it has.

import { taskReport } from "../../../../agent/task-report.ts";
import { AssignmentChange_Action, AssignmentsMessage_Type } from "../../../../proto/gen/dispatcher.ts";
import { type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import type { AgentHooks } from "../../agent.ts";
import type { World } from "../feature.ts";
import type { Router } from "./router.ts";

export function taskReporter(
  { fail, hosts }: Pick<World, "fail" | "hosts">,
  { nodeId, table }: Pick<Router, "nodeId" | "table">,
  isAwaited: () => boolean = () => true,
): AgentHooks {
  const tasks = new Map<string, NormalizedTask>();
  let isRequested = false;
  /** IDs of the reported tasks that the next assignments must not remove. */
  let runningIds: readonly string[] = [];
  return {
    session: ({ wantsTasks }) => void (isRequested = wantsTasks === true),
    follow: async ({ context, handlers, sessionId }) => {
      // After the hold, a router is asked only for the sake of its routes.
      runningIds =
        isRequested && isAwaited() ? [...tasks.keys()].filter((id) => hosts.stateOf(id) === TaskState.RUNNING) : [];
      if (!isRequested) return;
      const current = [...tasks.values()].map((task) => {
        const state = Math.max(task.status.state, hosts.stateOf(task.id), TaskState.ACCEPTED) as TaskState;
        return { ...task, status: { ...task.status, state } };
      });
      for (const report of taskReport(current, table))
        await handlers.updateTaskStatus({ sessionId, updates: [], report }, context);
    },
    take: ({ changes, type }) => {
      if (type === AssignmentsMessage_Type.COMPLETE) tasks.clear();
      for (const { action, item } of changes) {
        if (item?.$case !== "task") continue;
        if (action === AssignmentChange_Action.REMOVE) tasks.delete(item.value.id);
        else tasks.set(item.value.id, normalizeTask(item.value));
      }
      const dropped = runningIds.find((id) => !tasks.has(id) && hosts.stateOf(id) === TaskState.RUNNING);
      if (dropped !== undefined) fail(`a restored manager drops task ${dropped}, which runs on ${nodeId}`);
      runningIds = [];
    },
  };
}
