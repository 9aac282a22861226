// Tests that the Docker CLI can both keep an update order unset and set it to stop-first.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Query } from "../../../../../deploy/daemon/http/server/query.ts";
import type { ApiRequest } from "../../../../../deploy/daemon/http/server/request.ts";
import { withUnsetOrders, withoutPlaceholder } from "../../../../../deploy/daemon/http/swarm/orders.ts";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { apiSpecJson } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { valueAt } from "../../../../../deploy/docker/json/swarm/json-paths.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";

const [CLI, SDK] = ["Docker-Client/28.5.2 (linux)", "docker-sdk-python/7.1.0"];
const UNORDERED = readServiceSpec(Fields.of({ UpdateConfig: { Parallelism: 2 } }));

const requestOf = (agent: string, query = ""): ApiRequest =>
  ({ header: () => agent, query: new Query(query) }) as unknown as ApiRequest;

test("an unset order is empty only where the Docker CLI reads a service to update it", () => {
  const orderFor = (request: ApiRequest): unknown =>
    valueAt(withUnsetOrders({ Spec: apiSpecJson(UNORDERED) }, UNORDERED, request), ["Spec", "UpdateConfig", "Order"]);
  const requests = [requestOf(CLI), requestOf(CLI, "insertDefaults=true"), requestOf(SDK)];
  assert.deepEqual(requests.map(orderFor), ["", "stop-first", "stop-first"]);
});

test("the Docker CLI gets update settings without an order to change, and unchanged ones are not stored", () => {
  const [bare, request] = [readServiceSpec(Fields.of({})), requestOf(CLI)];
  const shown = Fields.of(withUnsetOrders({ Spec: apiSpecJson(bare) }, bare, request)["Spec"]);
  const config = shown.object("UpdateConfig").json;
  assert.partialDeepStrictEqual(config, { Parallelism: 1, Order: "" });
  assert.equal(withoutPlaceholder(shown, request).has("UpdateConfig"), false);
  assert.equal(
    withoutPlaceholder(Fields.of({ UpdateConfig: { ...config, Delay: 1 } }), request).has("UpdateConfig"),
    true,
  );
});
