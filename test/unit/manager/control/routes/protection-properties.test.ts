// No sequence of updates, deploys and rollbacks opens a protected request unless a user confirms it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import type { RouteConfig } from "../../../../../proto/gen/route-specs.ts";
import { matchesPath, routesOf } from "../../../../../proto/model/routes/routes.ts";
import { RouteCluster } from "../../../../support/clusters/route-cluster.ts";
import { passwordFile } from "../../../../support/fixtures/password-file.ts";
import { shop } from "../../../deploy/docker/compose/support/project.ts";

const SEEDS = 20;
const STEPS = 14;
const PATHS = ["/", "/admin", "/admin/x"];
const GUARDS = ["", "", ",allow=10.0.0.0/8", ",basic-auth=shop_users", ",forward-auth=sso:80/"];

function guardsOf({ allow, options }: RouteConfig): readonly string[] {
  const guards = { allow: allow[0], password: options?.basicAuthSecret, forward: options?.forwardAuth };
  return Object.entries(guards).flatMap(([name, value]) => (value ? name : []));
}

/** What a router would demand for each path. A path that has no route is left out. */
function demands({ fake }: RouteCluster): ReadonlyMap<string, readonly string[]> {
  const routes = fake.view.services.all().flatMap(({ pendingDelete, spec }) => (pendingDelete ? [] : routesOf(spec)));
  routes.sort((a, b) => b.path.length - a.path.length);
  return new Map(
    PATHS.flatMap((path) => {
      const route = routes.find((each) => matchesPath(each, path));
      return route === undefined ? [] : [[path, guardsOf(route)] as const];
    }),
  );
}

test("only a confirmation ends protection", async () => {
  let protectedSteps = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = seededRandom(seed);
    const pick = (items: readonly string[]): string => items[Math.floor(random.float() * items.length)] ?? "";
    const route = (path: string): string => `a.test${path}:${pick(["80", "81"])},tls=none${pick(GUARDS)}`;
    const cluster = new RouteCluster();
    const trace: string[] = [];
    const deploy = async (image: string): Promise<void> => {
      const routes = PATHS.filter((path) => path === "/" || random.float() < 0.5).map(route);
      const own = routes.map((text) => text.replace("shop_users", "users"));
      const deployConfig = { update_config: { failure_action: pick(["rollback", "pause"]) } };
      const services = {
        [pick(["a", "b"])]: { image, deploy: deployConfig, secrets: ["users"], "x-tsswarm": { routes: own } },
      };
      trace.push(`deploy ${JSON.stringify(services)}`);
      const file = JSON.stringify({ services, secrets: { users: { file: "./users" } } });
      await cluster.deploy(shop({ "compose.yml": file, users: passwordFile("one") }).spec, { prune: true });
    };
    await deploy("web:1");
    for (let step = 0; step < STEPS; step += 1) {
      const before = demands(cluster);
      const [service] = cluster.fake.view.services.all().filter(({ pendingDelete }) => !pendingDelete);
      const image = `${pick(["web", "web", "sick"])}:${step}`;
      const add = `service update --image ${image} --route-add ${route(pick(PATHS))}`;
      const command = pick([
        "",
        "",
        add,
        add,
        `${add} --yes`,
        "service rollback -d",
        `service rollback -d --to ${step >> 1 || 1}`,
      ]);
      if (command === "") await deploy(image).catch((error: unknown) => assert.ok(isSwarmError(error), String(error)));
      else {
        trace.push(command);
        await cluster.run(`${command} ${service?.spec.name}`);
      }
      const asked = command.endsWith("--yes") ? demands(cluster) : before;
      const settledAtMs = cluster.fake.nowMs + 20_000;
      let rounds = 0;
      cluster.until(() => cluster.fake.nowMs >= settledAtMs || (rounds += 1) > 100);
      for (const [path, guards] of demands(cluster)) {
        const lost = asked.get(path)?.filter((guard) => !guards.includes(guard)) ?? [];
        assert.deepEqual(lost, [], `seed ${seed} opens ${path}:\n${trace.join("\n")}`);
      }
      if (asked.values().some(({ length }) => length > 0)) protectedSteps += 1;
    }
  }
  assert.ok(protectedSteps > (SEEDS * STEPS) / 2);
});
