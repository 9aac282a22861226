// While a deployment moves a route between services, there can be a time when neither has it. A shorter route would
// then serve its requests, so routers get a restricted route in maintenance mode for that time. Pure.

import type { RouteEntry } from "../../../proto/gen/routes.ts";
import { isInMaintenanceMode, isRestricted, routesOf, siteName, sitesOf } from "../../../proto/model/routes/routes.ts";
import { DeploymentState, type NormalizedDeployment, StepState } from "../../../proto/model/service/stack.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { routeId } from "./stored-routes.ts";

export function movingEntries(view: ReadTx, deployment: NormalizedDeployment): readonly RouteEntry[] {
  if (!isHalfway(view, deployment)) return [];
  const { id, state } = deployment;
  const steps = view.deploymentSteps.byDeployment(id);
  const wanted = new Set(steps.flatMap(({ service }) => sitesOf(service)));
  const maintenance = {
    sites: steps.flatMap((step) => (liveService(view, step.objectId) ?? step).maintenance?.sites ?? []),
  };
  // A service can roll itself back, and so drop a route, before its deployment fails.
  const isReturning =
    state === DeploymentState.ROLLING_BACK ||
    steps.some(({ objectId, specVersion }) => {
      const service = liveService(view, objectId);
      return specVersion > 0 && service?.specVersion !== specVersion && isRollback(service?.updateStatus);
    });
  return steps.flatMap((step) =>
    routesOf(step.specBefore ?? {}).flatMap((route) => {
      if (!isRestricted(route) && !isInMaintenanceMode({ maintenance }, route)) return [];
      return route.hosts.flatMap((host) => {
        const site = siteName(host, route);
        if (!isReturning && step.state !== StepState.FAILED && !wanted.has(site)) return [];
        if (view.services.byRouteHost(host).some(({ spec }) => sitesOf(spec).includes(site))) return [];
        // Two deployments that close the same site share its entry.
        const names = { id: routeId("moving", site), serviceId: step.objectId, serviceName: step.name };
        const config = { ...route, hosts: [host] };
        return { ...names, config, canaryShare: 0, holdsRequests: false, maintenance: true };
      });
    }),
  );
}

/** A deployment that failed without a full rollback stays so until a later one succeeds. */
function isHalfway(view: ReadTx, { number, stack, state }: NormalizedDeployment): boolean {
  const { COMPLETE, DEPLOYING, FAILED, ROLLING_BACK } = DeploymentState;
  if (state !== FAILED) return state === DEPLOYING || state === ROLLING_BACK;
  return !view.deployments.byStack(stack).some((other) => other.number > number && other.state === COMPLETE);
}
