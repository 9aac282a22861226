// Warns when clients can reach a service's tasks without passing the allow-list of its route.

import { PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import type { ReadTx } from "../../store/tx.ts";

export function allowListWarnings(view: Pick<ReadTx, "clusters">, spec: NormalizedServiceSpec): string[] {
  const restricted = routesOf(spec).filter(({ allow }) => allow.length > 0);
  const [first] = restricted;
  if (first === undefined) return [];
  const warnings: string[] = [];
  if (view.clusters.all()[0]?.spec.networkIsolation !== true)
    warnings.push(
      `network isolation is off, so other containers can bypass the allow-list of route ${routeName(first)} and forge X-Forwarded-For: run "tsswarm swarm update --network-isolation"`,
    );
  const published = restricted.find(({ port }) =>
    spec.endpoint.ports.some(({ protocol, targetPort }) => protocol === PortConfig_Protocol.TCP && targetPort === port),
  );
  if (published !== undefined)
    warnings.push(
      `port ${published.port} is also published, so any client can bypass the allow-list of route ${routeName(published)}: stop publishing it`,
    );
  return warnings;
}
