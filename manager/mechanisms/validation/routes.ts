// Validates a service's routes and the cluster's router settings. Conflicts need the store: see
// manager/lifecycle/routes/conflicts.ts.

import type { RouterConfig } from "../../../proto/gen/route-specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { routesOf, siteNames } from "../../../proto/model/routes/routes.ts";
import { routeProblem, routerProblem } from "../../../proto/model/routes/validate.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { checkList, checkUnique, fieldError } from "./fields.ts";
import { checkConstraints } from "./placement.ts";

const ROUTES_MAX = 32;

export function checkRoutes(spec: NormalizedServiceSpec): void {
  const routes = routesOf(spec);
  checkList({ path: "routes", value: routes }, ROUTES_MAX, ({ path, value }) => {
    const problem = routeProblem(value);
    if (problem !== undefined) throw fieldError(path, `${path} is not valid: ${problem}`);
  });
  checkUnique(
    { path: "routes", value: routes.flatMap(siteNames) },
    String,
    (name) => `the service has two routes for ${name}: remove one`,
  );
  if (routes.length > 0 && isJob(spec))
    throw fieldError("routes", "a job cannot have routes, because its tasks exit: use a replicated or global service");
}

export function checkRouter(config: RouterConfig | undefined): void {
  if (config === undefined) return;
  checkConstraints({ path: "router.constraints", value: config.constraints });
  const problem = routerProblem(config);
  if (problem !== undefined) throw fieldError("router", `the router settings are not valid: ${problem}`);
}
