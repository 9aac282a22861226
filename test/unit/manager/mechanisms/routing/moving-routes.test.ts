// What routers get after each commit of a deploy that moves a restricted route to another service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RoutingCatalog } from "../../../../../manager/mechanisms/dispatcher/network/routing-catalog.ts";
import type { RouteEntry } from "../../../../../proto/gen/routes.ts";
import { Deployment_State as State, type StackSpec } from "../../../../../proto/gen/stacks.ts";
import { isRestricted } from "../../../../../proto/model/routes/routes.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const PLAIN = { image: "web:1" };
const DATA = { volumes: ["data:/data"] };
const ROLLS_BACK = { deploy: { update_config: { failure_action: "rollback" } } };
/** The services before and after. The route moves from a to b. */
const MOVES: Readonly<Record<string, readonly [Record<string, object>, Record<string, object>]>> = {
  "a later service": [{ b: PLAIN }, { a: PLAIN, b: { depends_on: ["a"], ...ROLLS_BACK } }],
  "an earlier, new service": [{}, { a: { ...PLAIN, depends_on: ["b"] } }],
  "a renamed service with a volume": [{ a: DATA }, { b: DATA }],
};

function stack(services: object): StackSpec {
  const root = { ...PLAIN, "x-tsswarm": { routes: "a.test:80" } };
  return shop(JSON.stringify({ services: { root, ...services }, volumes: { data: {} } })).spec;
}

/** Collects the entries for /admin after each commit. */
function watch({ fake }: RouteCluster): (readonly RouteEntry[])[] {
  const catalog = new RoutingCatalog(
    { keysFor: () => [], entryFor: () => undefined },
    () => fake.view,
    () => undefined,
  );
  const seen: (readonly RouteEntry[])[] = [];
  fake.store.subscribe(({ events }) => {
    catalog.observe(events);
    const entries = catalog.keysFor("n1").map((key) => catalog.entryFor("n1", key));
    seen.push(entries.flatMap((each) => (each?.$case === "route" && each.value.config?.path ? each.value : [])));
  });
  return seen;
}

for (const [name, [from, to]] of Object.entries(MOVES))
  for (const option of [",allow=10.0.0.0/8", ",tls=internal,forward-auth=sso:80", ""])
    test(`${option.slice(1) || "maintenance"} holds throughout a move to ${name}, and its rollback`, async () => {
      const cluster = new RouteCluster();
      const routed = { ...PLAIN, "x-tsswarm": { routes: `a.test/admin:80${option}` } };
      const first = stack({ ...from, a: { ...routed, ...from["a"] } });
      await cluster.deploy(first);
      await cluster.control.setRouteMaintenance({ ref: "a.test/admin", enabled: option === "" }, LOCAL);
      const seen = watch(cluster);
      const b = { ...routed, ...to["b"] };
      for (const [more, state] of [
        [{ b: { ...b, image: "sick:1" } }, State.ROLLED_BACK],
        [{ z: { image: "sick:1", depends_on: Object.keys(to) } }, State.ROLLED_BACK],
        [{}, State.COMPLETE],
      ] as const)
        assert.equal((await cluster.deploy(stack({ ...to, b, ...more }), { prune: true })).state, state);
      for (const entries of seen)
        assert.deepEqual(
          entries.map(({ config, maintenance }) => (option ? config && isRestricted(config) : maintenance)),
          [true],
        );
      await cluster.control.setRouteMaintenance({ ref: "a.test/admin", enabled: false }, LOCAL);
      await cluster.deploy(first, { prune: true });
      assert.deepEqual(
        seen.at(-1)?.map(({ maintenance, serviceName }) => [serviceName, maintenance]),
        [["shop_a", undefined]],
      );
    });

test("a restricted route that a deploy removes is not closed meanwhile", async () => {
  const cluster = new RouteCluster();
  await cluster.deploy(stack({ a: { ...PLAIN, "x-tsswarm": { routes: "a.test/admin:80,allow=10.0.0.0/8" } } }));
  const seen = watch(cluster);
  await cluster.deploy(stack({ a: PLAIN }));
  assert.deepEqual(
    seen.flat().filter(({ maintenance }) => maintenance),
    [],
  );
});

test("a move that fails without a rollback leaves the route closed until a deploy succeeds", async () => {
  const cluster = new RouteCluster();
  const routed = { ...PLAIN, "x-tsswarm": { routes: "a.test/admin:80,allow=10.0.0.0/8" } };
  await cluster.deploy(stack({ a: routed }));
  const seen = watch(cluster);
  for (const image of ["sick:1", "sick:2"]) {
    const moved = stack({ a: { image }, b: { ...routed, depends_on: ["a"] } });
    assert.equal((await cluster.deploy(moved, { noRollback: true })).state, State.FAILED);
    cluster.fake.nowMs += 3_600_000;
  }
  assert.ok(seen.every(({ length }) => length === 1));
  await cluster.deploy(stack({ a: PLAIN }));
  assert.deepEqual(seen.at(-1), []);
});
