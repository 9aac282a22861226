// `service create --plan` and `service update --plan`: shows what would change and where tasks would go. The real write
// is tried and undone, and the passes are simulated on a copy of the state.

import { type WarningText, asWarning, labeled } from "../../../proto/base/warning.ts";
import type { PlanServiceRequest, PlanServiceResponse } from "../../../proto/gen/control.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { specDifferences } from "../../../proto/model/service/spec-diff.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { volumeErrorOf, volumeWarningOf } from "../../../proto/model/volume/wait.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { withNetworkNames } from "../../lifecycle/services/networks.ts";
import { type ServiceDeps, type WrittenService, createWrite, findService } from "../../lifecycle/services/services.ts";
import { updateWrite } from "../../lifecycle/services/update-service.ts";
import { plannedTasks } from "./planned-tasks.ts";
import { type SimulationDeps, simulateService } from "./dry-run.ts";

export interface PlanDeps extends ServiceDeps, SimulationDeps {
  /** Throws if the caller may not make the change. */
  readonly admitPlan?: (tx: WriteTx) => void;
}

/** Rejects and warns as the create or update would. */
export async function planService(
  deps: PlanDeps,
  request: PlanServiceRequest,
  context: CallContext,
): Promise<PlanServiceResponse> {
  const view = deps.store.view();
  const before = request.id === "" ? undefined : findService(view, request.id);
  const dryRun = (change: PlanServiceRequest): WrittenService =>
    deps.store.dryRun((tx) => {
      const update = { ...change, imageResolved: true, knowsUserns: true };
      const write =
        before === undefined
          ? createWrite(deps, change, context)
          : updateWrite(deps, { ...update, isPlan: true }, context);
      const written = write(tx);
      deps.admitPlan?.(tx);
      return written;
    });
  const { losses = [], service, warnings } = dryRun(request);
  const showsPromotion = request.canary !== undefined && request.trafficCanary === undefined;
  const after = showsPromotion ? dryRun({ ...request, canary: undefined }).service : service;
  const present = before === undefined ? [] : desiredTasks(view.tasks.byService(before.id));
  const future =
    after === before ? present : await simulateService({ ...deps, view: deps.store.view() }, after, context.signal);
  return {
    differences: [...specDifferences(withNetworkNames(view, before?.spec), withNetworkNames(view, after.spec))],
    tasks: plannedTasks({ present, future }, (task) => volumeErrorOf(task) !== undefined),
    warnings: [
      ...losses.map((text) => asWarning("deploy-asks-first", text)),
      ...warnings,
      ...future.flatMap(dataWarning),
    ],
    ...(losses.length > 0 && { losses: losses.join("\n") }),
  };
}

function dataWarning(task: NormalizedTask): readonly WarningText[] {
  const warning = volumeWarningOf(task);
  return warning === undefined ? [] : [labeled(warning, taskName(task))];
}

/** Returns the tasks that should run, oldest first, so that a replacement follows its predecessor. */
function desiredTasks(tasks: readonly NormalizedTask[]): readonly NormalizedTask[] {
  return tasks.filter(({ desiredState }) => wantsToRun(desiredState)).sort((a, b) => a.generation - b.generation);
}
