// Registers the update pass, and the calls and alerts of services and tasks.

import type { PassBasics, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { RollbackDeps } from "./image.ts";
import { CanaryObserver } from "../../mechanisms/orchestrator/canary/observer.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { UpdatePass } from "../../mechanisms/orchestrator/update/update.ts";
import { whyNoRollback } from "./rollback-checks.ts";
import {
  type ServiceDeps,
  createService,
  listServices,
  findService,
  removeService,
  listRevisions,
} from "./services.ts";
import { type RebalanceDeps, rebalance } from "./rebalance.ts";
import { paged, asHandler } from "../../mechanisms/calls/handlers.ts";
import { undoChange } from "./undo.ts";
import { updateService } from "./update-service.ts";
import { steerUpdate } from "./steer-update.ts";
import { listTasks, getTask } from "./tasks.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { crashLoop, updateFailed } from "../../../proto/model/monitoring/conditions.ts";

interface UpdateDeps extends PassBasics, RollbackDeps {
  /** Without it, traffic canaries see no requests. */
  readonly canaries?: CanaryObserver;
}

export function passes(deps: UpdateDeps): StagedPasses {
  const { canaries = new CanaryObserver(), newId } = deps;
  return { updates: [new UpdatePass(newId, (tx, rollback) => whyNoRollback(deps, tx, rollback), canaries)] };
}

export function handlers(deps: ServiceDeps & RebalanceDeps): FeatureHandlers {
  const { clock, store } = deps;
  return {
    createService: (request, context) => createService(deps, request, context),
    listServices: paged(clock, (request) => listServices(store.view(), request)),
    getService: asHandler(({ ref }) => findService(store.view(), ref)),
    updateService: (request, context) => (request.undo ? undoChange : updateService)(deps, request, context),
    removeService: (request, context) => removeService(deps, request, context),
    steerUpdate: (request) => steerUpdate(deps, request),
    listRevisions: paged(clock, (request) => listRevisions(store.view(), request)),
    rebalance: (request, context) => rebalance(deps, request, context),
    listTasks: paged(clock, (request) => listTasks(store.view(), request)),
    getTask: asHandler((request) => getTask(store.view(), request)),
  };
}

export const alerts: readonly AlertCheck[] = [
  {
    event: "crash-loop",
    objectType: "service",
    find: (view, id, now) => crashLoop(view.services.get(id), view.tasks.byService(id), now),
    everyMs: 30_000,
  },
  { event: "update-failed", objectType: "service", find: (view, id) => updateFailed(view.services.get(id)) },
];
