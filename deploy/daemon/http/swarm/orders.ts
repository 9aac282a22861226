// An unset update order reads back as stop-first, as in Docker, although a drain treats the two differently. A requested
// stop-first is always stored, because ignoring it could run two tasks at once. The Docker CLI returns what it read with
// every update, so it is shown an empty order.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { UPDATE_DEFAULTS } from "../../../docker/json/swarm/api-spec.ts";
import { valueAt, withValueAt } from "../../../docker/json/swarm/json-paths.ts";
import type { JsonObject } from "../../../docker/json/value.ts";
import type { ApiRequest } from "../server/request.ts";
import { isDockerCli } from "./pinned.ts";

/** Stands in for absent update settings, which the Docker CLI would complete with an explicit stop-first. */
const PLACEHOLDER = { ...UPDATE_DEFAULTS, Order: "" };

/** The Docker CLI omits `insertDefaults` only to send the spec back, so there an unset order can be empty. */
export function withUnsetOrders(service: JsonObject, spec: NormalizedServiceSpec, request: ApiRequest): JsonObject {
  if (!isDockerCli(request) || request.query.boolean("insertDefaults") || isJob(spec)) return service;
  const path = ["Spec", "UpdateConfig"];
  return Object.entries({ UpdateConfig: spec.update, RollbackConfig: spec.rollback })
    .filter(([, { order }]) => order === undefined)
    .reduce(
      (json, [key]) => withValueAt(json, ["Spec", key, "Order"], ""),
      withValueAt(service, path, valueAt(service, path) ?? PLACEHOLDER),
    );
}

/** The body of an update without the placeholder that `withUnsetOrders` added. */
export function withoutPlaceholder(body: Fields, request: ApiRequest): Fields {
  const isReturned = isDockerCli(request) && equalValues(body.value("UpdateConfig"), PLACEHOLDER);
  return isReturned ? Fields.of({ ...body.json, UpdateConfig: undefined }) : body;
}

/** Applies the requested orders. They can equal what the client read, which `changedSpec` takes for no change. */
export function withRequestedOrders(
  spec: NormalizedServiceSpec,
  requested: NormalizedServiceSpec,
): NormalizedServiceSpec {
  return {
    ...spec,
    update: { ...spec.update, order: requested.update.order },
    rollback: { ...spec.rollback, order: requested.rollback.order },
  };
}
