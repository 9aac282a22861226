// An unset update order reads back as stop-first, as in Docker, although a drain treats the two differently. This keeps
// a client that returns what it read from setting the order by accident, and lets others set it on purpose.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { UPDATE_DEFAULTS } from "../../../docker/json/swarm/api-spec.ts";
import { type JsonObject, valueAt, withValueAt } from "../../../docker/json/swarm/json-paths.ts";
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
