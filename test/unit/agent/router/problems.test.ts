// An entry that a router cannot serve is an error of its own routes only.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planRouting } from "../../../../agent/router/config/plan.ts";
import { errorsOf } from "../../../../agent/router/problems.ts";
import { RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import {
  type TableContent,
  certificateEntry,
  endpoint,
  route,
  routingTable,
} from "../../../support/fixtures/routing-table.ts";

function errors(content: TableContent): ReturnType<typeof errorsOf> {
  const table = routingTable(content);
  return errorsOf(planRouting({ table, draining: false, backendFor: (identity) => identity }), table.routes);
}

test("a bad route, task or certificate is reported for the routes that use it", () => {
  const plain = route("plain", { hosts: ["c.test"], path: "/plain", tls: RouteConfig_Tls.NONE });
  const { error, routeErrors } = errors({
    routes: [route("a", { path: "/a b" }), route("b"), route("c", { hosts: ["x.test", "c.test"] }), route("d"), plain],
    endpoints: [endpoint("b", { id: "t 1", port: 80 }), endpoint("d", { id: "t2", port: 80 })],
    certificates: [certificateEntry("c.test", { chainPem: "nonsense" })],
  });
  assert.equal(error, "");
  assert.deepEqual(
    routeErrors.map(({ message, routeId }) => `${routeId} ${message.split(":")[0] ?? ""}`),
    [
      "a cannot serve a route of service a",
      "b cannot route to task b.1.t 1",
      "c cannot serve the certificate for c.test",
    ],
  );
});

test("more errors than a report holds are an error of the router", () => {
  const routes = Array.from({ length: 101 }, (_, at) => route(`r${at}`, { path: "/a b" }));
  assert.equal(errors({ routes: routes.slice(1) }).error, "");
  const { error, routeErrors } = errors({ routes });
  assert.match(error, /^101 routes are not served, for example: .* service r100/);
  assert.equal(routeErrors.length, 100);
});
