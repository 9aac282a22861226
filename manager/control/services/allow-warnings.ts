// Warns when clients can reach a service's tasks without passing the allow-list or authentication of its route.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { hasLogin, isRestricted, routeName, taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import type { ReadTx } from "../../store/tx.ts";

export function allowListWarnings(view: Pick<ReadTx, "clusters">, spec: NormalizedServiceSpec): WarningText[] {
  const restricted = taskRoutesOf(spec).filter(isRestricted);
  const [first] = restricted;
  if (first === undefined) return [];
  const warnings: WarningText[] = [];
  if (view.clusters.all()[0]?.spec.networkIsolation !== true)
    warnings.push(
      asWarning(
        "route-guard-bypass",
        `network isolation is off, so other containers can bypass ${guardOf(first)} and forge X-Forwarded-For: run "tsswarm swarm update --network-isolation"`,
      ),
    );
  const published = restricted.find(({ port }) =>
    spec.endpoint.ports.some(({ protocol, targetPort }) => protocol === PortConfig_Protocol.TCP && targetPort === port),
  );
  if (published !== undefined)
    warnings.push(
      asWarning(
        "route-guard-bypass",
        `port ${published.port} is also published, so any client can bypass ${guardOf(published)}: stop publishing it`,
      ),
    );
  return warnings;
}

function guardOf(route: RouteConfig): string {
  return `the ${hasLogin(route) ? "authentication" : "allow-list"} of route ${routeName(route)}`;
}
