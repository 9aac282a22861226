// Checks that followers, and the readers of a single-copy volume, run with the services that they are linked to.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { Feature, World } from "./feature.ts";
import { DB, READER, REPLICATED } from "./stack.ts";

export function links({ fail }: World): Feature {
  const situations = { "linked tasks placed on another node": 0 };
  const seen = new Set<string>();
  const lastNodeIds = new Map<string, string>();
  return {
    look: (view) => {
      for (const task of view.tasks.all()) {
        const { id, nodeId, serviceName, status } = task;
        if (status.state !== TaskState.ASSIGNED || isPlaceholder(task) || seen.has(id)) continue;
        seen.add(id);
        const homes = view.volumes.byName(REPLICATED).filter(({ homeOf }) => homeOf.length > 0);
        const anchors = serviceName === READER ? homes : companionsOf(view, task);
        if (anchors.length === 0) continue;
        if (!anchors.some((anchor) => anchor.nodeId === nodeId))
          fail(`task ${id} of ${serviceName} is placed alone on ${nodeId}`);
        if ((lastNodeIds.get(serviceName) ?? nodeId) !== nodeId) situations["linked tasks placed on another node"] += 1;
        lastNodeIds.set(serviceName, nodeId);
      }
    },
    restProblem: (view) => {
      const apart = view.tasks
        .all()
        .find((task) => isServing(task) && companionsOf(view, task).some(({ nodeId }) => nodeId !== task.nodeId));
      return apart && `task ${apart.id} of ${apart.serviceName} stays alone on ${apart.nodeId}`;
    },
    situations: () => situations,
  };
}

function companionsOf(view: ReadTx, { serviceName, spec }: NormalizedTask): readonly NormalizedTask[] {
  return (serviceName === READER ? [DB] : spec.placement.follows)
    .flatMap((name) => view.services.byName(name))
    .flatMap(({ id }) => view.tasks.byService(id))
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state <= TaskState.RUNNING);
}
