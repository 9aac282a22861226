// Lists the routes for users, with their certificates and with what the routers serve.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import {
  type ListRoutesRequest,
  type ListRoutesResponse,
  type RouteEntry,
  RouteStatus,
  type RouteStatus_ClosedTask,
  type RouteStatus_Failure,
  type RouterStatus,
} from "../../../proto/gen/routes.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { routeName } from "../../../proto/model/routes/routes.ts";
import { servesOpenPorts } from "../../../proto/model/routes/closed-ports.ts";
import { listenersOf } from "../../../proto/model/routes/targets.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { certificateStatus } from "./certificates/status.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { clusterEntries, routeEntries, routerConfigOf } from "./entries.ts";
import { resourceProblem } from "./resources.ts";

const CLOSED_TASKS_MAX = 5;

type RouteTasks = Pick<RouteStatus, "servingTasks" | "closedTasks">;

/** What the leader knows of the routers from their reports. */
export interface RouterStates {
  statuses(): readonly RouterStatus[];
  /** Returns the routers that are up but do not serve these as they are stored. */
  pendingNodeIds(route: { readonly routeId: string; readonly certificateIds: readonly string[] }): readonly string[];
  failures(routeId: string): readonly RouteStatus_Failure[];
}

export interface ListRoutesDeps {
  readonly store: Pick<Store, "view">;
  readonly clock: Clock;
  /** Only the leader has this. */
  readonly routers?: RouterStates | undefined;
}

interface Known extends Pick<ListRoutesDeps, "routers"> {
  readonly view: ReadTx;
  readonly now: UnixMs;
}

export function* listRoutes(deps: ListRoutesDeps, { serviceIds }: ListRoutesRequest): Generator<ListRoutesResponse> {
  const view = deps.store.view();
  const config = routerConfigOf(view);
  const services =
    serviceIds.length === 0
      ? view.services.all()
      : [...new Set(serviceIds)].flatMap((id) => view.services.get(id) ?? []);
  const known = { view, now: deps.clock.now(), routers: deps.routers };
  const ownEntries = serviceIds.length === 0 || serviceIds.includes("") ? clusterEntries(config) : [];
  const statuses = [
    ...ownEntries.map((entry) => routeStatus(known, entry, 0)),
    ...services.flatMap((service) => routeStatusesOf(known, service)),
  ].sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  let first: Omit<ListRoutesResponse, "routes"> = { routers: deps.routers?.statuses() ?? [], config };
  for (const routes of paginate(statuses, RouteStatus)) {
    yield { ...first, routes };
    first = { routers: [], config: undefined };
  }
}

export function routeStatusesOf(known: Known, service: NormalizedService): readonly RouteStatus[] {
  return routeEntries(service).map((entry, index) => routeStatus(known, entry, index));
}

function routeStatus({ now, routers, view }: Known, entry: RouteEntry, index: number): RouteStatus {
  const { config, id, serviceId, serviceName } = entry;
  const certificateIds = (config?.hosts ?? []).flatMap((host) => view.certificates.byHost(host)).map((each) => each.id);
  return {
    id,
    serviceId,
    serviceName,
    config,
    certificates: config?.hosts.map((host) => certificateStatus(view, config, host, now)) ?? [],
    pendingNodeIds: routers?.pendingNodeIds({ routeId: id, certificateIds }) ?? [],
    ...routeTasks(view, serviceId, index),
    failures: routers === undefined ? [] : failuresOf(view, entry, routers),
    ...(entry.maintenance === true && { maintenance: true }),
  };
}

/**
 * A problem that the leader finds in the store takes precedence over the routers' errors, because a router sees only
 * that something is missing, not why.
 */
function failuresOf(view: ReadTx, entry: RouteEntry, routers: RouterStates): readonly RouteStatus_Failure[] {
  const message = entry.config && resourceProblem(view, entry.config);
  if (message === undefined) return routers.failures(entry.id);
  return routers.statuses().map(({ nodeId }) => ({ nodeId, message }));
}

/** `index` is the route's position in the service's spec. */
function routeTasks(view: ReadTx, serviceId: string, index: number): RouteTasks {
  const service = view.services.get(serviceId);
  const closedTasks: RouteStatus_ClosedTask[] = [];
  let servingTasks = 0;
  for (const task of view.tasks.byService(serviceId)) {
    const listener = service && wantsToRun(task.desiredState) ? listenersOf(task, service)[index] : undefined;
    if (listener === undefined) continue;
    const closed = task.status.closedPorts;
    const starting = !isServing(task);
    const getsTraffic = !starting || servesOpenPorts(task);
    if (closed !== undefined && (!getsTraffic || closed.ports.includes(listener.port)))
      closedTasks.push({ name: taskName(task), closed, starting });
    else if (getsTraffic) servingTasks += 1;
  }
  return { servingTasks, closedTasks: closedTasks.slice(0, CLOSED_TASKS_MAX) };
}

function nameOf({ config }: RouteStatus): string {
  return config === undefined ? "" : routeName(config);
}
