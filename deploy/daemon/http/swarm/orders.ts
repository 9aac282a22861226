// An unset update order reads back as stop-first, as in Docker, although a drain treats the two differently. This keeps
// a client that returns what it read from setting the order by accident, and lets others set it on purpose.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { UpdateConfig } from "../../../../proto/gen/specs.ts";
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

interface Update {
  readonly request: ApiRequest;
  readonly body: Fields;
  readonly requested: NormalizedServiceSpec;
  readonly stored: NormalizedServiceSpec;
}

/**
 * Applies the requested orders, except in settings that were returned as they were read, so that returning a spec
 * changes nothing. Every spec that was read back has a `Runtime`.
 */
export function withRequestedOrders(
  spec: NormalizedServiceSpec,
  { body, request, requested, stored }: Update,
): NormalizedServiceSpec {
  const mayBeEcho = body.object("TaskTemplate").string("Runtime") !== "" && !isDockerCli(request);
  const ordered = (key: "update" | "rollback"): UpdateConfig =>
    mayBeEcho && equalValues(spec[key], stored[key]) ? spec[key] : { ...spec[key], order: requested[key].order };
  return { ...spec, update: ordered("update"), rollback: ordered("rollback") };
}

/** A client that set only stop-first cannot be told from an echo. Drains ignore the rollback order. */
export function orderWarnings(spec: NormalizedServiceSpec, { requested }: Pick<Update, "requested">): string[] {
  if (spec.update.order === requested.update.order) return [];
  return [
    `the update order stays unset, because UpdateConfig was returned as it was read, so a drain may start a new task before the old one stops: to set it, run "tsswarm service update --update-order stop-first ${spec.name}", or omit TaskTemplate.Runtime`,
  ];
}
