// No text in a route's options can change the structure of HAProxy's configuration, maps or commands.

import assert from "node:assert/strict";
import { test } from "node:test";
import { layoutOf, renderConfig } from "../../../../agent/router/config/config-file.ts";
import { emptyMaps } from "../../../../agent/router/config/maps.ts";
import { type Plan, planRouting } from "../../../../agent/router/config/plan.ts";
import { settingsOf } from "../../../../agent/router/config/settings.ts";
import { BackendAssignment } from "../../../../agent/router/runtime/backends.ts";
import { takeChanges } from "../../../../agent/router/runtime/changes.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { RouteOptions } from "../../../../proto/gen/route-specs.ts";
import type { RouteEntry } from "../../../../proto/gen/routes.ts";
import { route, routingTable } from "../../../support/fixtures/routing-table.ts";

const SPECIAL = [...Array.from("\n\r\0\t ;,:#\\'\"$%{}()<@!*?"), "\u2028", "é", " <<\n", "%[src]", "\r\nx: y"];

function planOf(...routes: readonly RouteEntry[]): Plan {
  const assignment = new BackendAssignment(undefined, []);
  return planRouting({
    table: routingTable({ routes }),
    draining: false,
    backendFor: (id) => assignment.backendFor(id),
  });
}

test("special characters in any option are encoded, or close only their route", () => {
  const random = seededRandom(1);
  const settings = settingsOf(undefined, { addresses: ["127.0.0.1"], confinement: [] });
  const layout = layoutOf(settings, 4);
  const empty = renderConfig(settings, layout, planOf());
  const spoil = (text: string): string => {
    if (random.int(0, 8) > 0) return text;
    const at = random.int(0, text.length + 1);
    return `${text.slice(0, at)}${SPECIAL[random.int(0, SPECIAL.length)] ?? ""}${text.slice(at)}`;
  };
  const number = (valid: number): number => [-1, 0.5, Number.NaN, 1e21][random.int(0, 80)] ?? valid;
  let closed = 0;
  for (let round = 0; round < 500; round++) {
    const options: RouteOptions = {
      exact: false,
      stripPrefix: true,
      compress: true,
      redirect: { location: spoil("https://b.test/x"), status: number(301) },
      basicAuthSecret: spoil("users"),
      forwardAuth: { service: spoil("good"), port: number(80), path: spoil("/check"), headers: [spoil("x-user")] },
      requestHeaders: [{ name: spoil("x-a"), value: spoil("a") }],
      responseHeaders: [{ name: spoil("x-b"), value: spoil("b") }],
      hsts: spoil("max-age=1"),
      rateLimit: { requests: number(5), periodSeconds: number(1) },
      bodyBytesMax: number(10),
      errorPageConfig: spoil("page"),
    };
    const htpasswd = `${spoil("ann")}:${spoil("{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=")}`;
    const resources = { htpasswd, forwardAuthRouteId: "good", errorPage: Buffer.from(spoil("<p>")) };
    const plan = planOf(route("a", { options }, { resources }), route("good"));
    for (const line of takeChanges({ maps: emptyMaps(), servers: new Map() }, plan))
      assert.match(line, /^add map \w+\.map \w[\w*./:~-]* [\w+/=.,:~-]+$/);
    assert.equal(renderConfig(settings, layout, plan), empty);
    assert.match(plan.maps.routes.get("good.test:/") ?? "", /^b\d/);
    if (plan.problems.length === 0) continue;
    assert.match(plan.maps.routes.get("a.test:/") ?? "", /^held,/);
    closed++;
  }
  assert.ok(closed > 100 && closed < 400, `${closed} routes were closed`);
});

test("a header cannot contain a second one", () => {
  const broken = ["\n", "\r", "\0"].map((text) => ({ name: "a", value: `b${text}c: d` }));
  for (const header of [...broken, { name: "a:b", value: "c" }]) {
    const options = { ...RouteOptions.create(), requestHeaders: [header] };
    assert.match(planOf(route("a", { options })).problems[0]?.message ?? "", /invalid header/);
  }
});
