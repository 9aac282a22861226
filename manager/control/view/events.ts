// What viewers and deployers get of events. It masks the events instead of the objects behind them, because old events
// come from Redis. Types and attributes that are not listed here are for admins, and for the deployers of the event's
// stack.

import type { ClusterEvent } from "../../../proto/gen/events.ts";
import { TaskStatus } from "../../../proto/gen/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { TaskState, taskStateName } from "../../../proto/model/task/state.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { scopedEvent } from "../scope/events.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";
import { taskError } from "./text.ts";

type Event = Pick<ClusterEvent, "type" | "action" | "attributes" | "shownReason"> & {
  readonly scope?: "local" | "swarm";
};

const words = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

const CLUSTER_TYPES = words(`cluster leader node network secret config version volume_copy service revision update task
  autoscale stack step expiry`);

/** Each may also appear with ".id", ".old" or ".new". */
const CLUSTER_ATTRIBUTES = words(`name by changed stack service node secret config term number version image replicas
  state desiredstate updatestate health cause restarts exitCode signal oomKilled availability role desiredrole disk home
  kind operation maintenance lifetime renewals`);

/** A container's other attributes are labels, which include those of its image. */
const CONTAINER_ATTRIBUTES = words(`name by node image exitCode signal execID execDuration ${STACK_LABEL}
  com.docker.swarm.node.id com.docker.swarm.service.id com.docker.swarm.service.name com.docker.swarm.task.id
  com.docker.swarm.task.name`);

/** Returns undefined if the event is for admins. Apply filters to the result, or they would reveal hidden values. */
export function visibleEvent<E extends Event>(user: NormalizedUser, event: E, scope?: Scope): E | undefined {
  const masked = maskedEvent(user, event);
  return masked === undefined || scope === undefined ? masked : scopedEvent(scope, masked);
}

function maskedEvent<E extends Event>(user: NormalizedUser, event: E): E | undefined {
  const { action, attributes, scope, type } = event;
  if (type === "container") {
    if (attributes["com.docker.swarm.task.id"] === undefined) return undefined;
    const shown = action.startsWith("health_status") ? action : action.replace(/: .*/s, `: ${HIDDEN}`);
    return { ...event, action: shown, attributes: only(attributes, (key) => CONTAINER_ATTRIBUTES.has(key)) };
  }
  if (scope !== "swarm") return undefined;
  if (ownsStack(user, attributes[type === "stack" ? "name" : "stack"])) return event;
  if (!CLUSTER_TYPES.has(type)) return undefined;
  const shown = only(attributes, (key) => CLUSTER_ATTRIBUTES.has(key.replace(/\.(id|old|new)$/, "")));
  const { reason } = attributes;
  return { ...event, attributes: reason === undefined ? shown : { ...shown, reason: visibleReason(event, reason) } };
}

function visibleReason({ action, shownReason, type }: Event, reason: string): string {
  // Managers write these from names and numbers alone.
  if (type === "node" || type === "autoscale" || action === "volume_warning") return reason;
  if (type !== "task") return shownReason ?? HIDDEN;
  const state = Object.values(TaskState).find((each) => taskStateName(each) === action);
  const error = { text: reason, shown: shownReason ?? HIDDEN };
  return taskError(error, state === undefined ? undefined : TaskStatus.create({ state }));
}

function only(attributes: Event["attributes"], isShown: (key: string) => boolean): Event["attributes"] {
  return Object.fromEntries(Object.entries(attributes).filter(([key]) => isShown(key)));
}
