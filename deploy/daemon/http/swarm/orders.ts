// An unset update order reads back as stop-first, as in Docker, although a drain treats the two differently. This keeps
// a client that returns what it read from setting the order by accident, and lets others set it on purpose.

import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { type JsonObject, withValueAt } from "../../../docker/json/swarm/json-paths.ts";
import type { ApiRequest } from "../server/request.ts";
import { isDockerCli } from "./pinned.ts";

/** The Docker CLI omits `insertDefaults` only to send the spec back, so there an unset order can be empty. */
export function withUnsetOrders(service: JsonObject, spec: NormalizedServiceSpec, request: ApiRequest): JsonObject {
  if (!isDockerCli(request) || request.query.boolean("insertDefaults")) return service;
  return Object.entries({ UpdateConfig: spec.update, RollbackConfig: spec.rollback })
    .filter(([, { order }]) => order === undefined)
    .reduce((json, [key]) => withValueAt(json, ["Spec", key, "Order"], ""), service);
}

interface Update {
  readonly request: ApiRequest;
  readonly body: Fields;
  readonly requested: NormalizedServiceSpec;
}

/** Applies the requested orders, unless they may be an echo. Every spec that was read back has a `Runtime`. */
export function withRequestedOrders(
  spec: NormalizedServiceSpec,
  { body, request, requested }: Update,
): NormalizedServiceSpec {
  if (body.object("TaskTemplate").string("Runtime") !== "" && !isDockerCli(request)) return spec;
  const { rollback, update } = requested;
  return {
    ...spec,
    update: { ...spec.update, order: update.order },
    rollback: { ...spec.rollback, order: rollback.order },
  };
}
