// Finds the ports and routes through which no client can reach a service, from what the nodes report to the leader.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { CertificateStatus_State as State } from "../../../proto/gen/routes.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import { certificateStatus } from "../../certificates/status.ts";
import { routeEntries } from "../../routing/entries.ts";
import type { RouterStates } from "../../routing/list.ts";
import { resourceProblem } from "../../routing/resources.ts";
import type { ReadTx } from "../../store/tx.ts";

export interface NodeReports {
  /** By node ID, the published ports that other programs have. */
  readonly programPorts?: () => ReadonlyMap<string, readonly string[]>;
  readonly routers?: () => RouterStates | undefined;
}

export function ingressPortsOf({ endpoint }: NormalizedServiceSpec): readonly string[] {
  return endpoint.ports.filter((port) => port.publishedPort !== 0 && isIngressPort(port)).map(printPort);
}

export function closedPort(view: ReadTx, { programPorts }: NodeReports, ports: readonly string[]): string | undefined {
  if (ports.length === 0 || programPorts === undefined) return undefined;
  const reported = programPorts();
  const nodes = view.nodes.all().filter((node) => !isDown(node) && hasRegistered(node));
  const port = ports.find((each) => nodes.length > 0 && nodes.every(({ id }) => reported.get(id)?.includes(each)));
  return port && `port ${port} is already in use on every node: stop the program that has it, or publish another one`;
}

/** What keeps any route from being served. */
export function routerProblem({ routers }: NodeReports): string | undefined {
  const all = routers?.()?.statuses();
  if (all === undefined) return undefined;
  if (all.length === 0) return 'no node is a router: see the constraints in "tsswarm info"';
  if (all.every(({ down }) => down)) return "every router is down";
  const failed = all.find(({ down, error }) => !down && error !== "");
  return failed && `router ${failed.hostname}: ${failed.error}`;
}

/** A certificate from ACME does not count, because it may have to wait for DNS records. */
export function routeProblem(
  view: ReadTx,
  reports: NodeReports,
  { now, service }: { readonly now: UnixMs; readonly service: NormalizedService },
): string | undefined {
  const routers = reports.routers?.();
  if (routers === undefined) return undefined;
  for (const { config, id } of routeEntries(service)) {
    if (config === undefined) continue;
    const bad = config.hosts
      .map((host) => certificateStatus(view, config, host, now))
      .find(
        ({ source, state }) =>
          source !== RouteConfig_Tls.ACME && [State.FAILED, State.EXPIRED].some((each) => each === state),
      );
    const certificate =
      bad &&
      `the certificate for ${bad.host} ${bad.state === State.EXPIRED ? "has expired" : `is unusable: ${bad.message}`}`;
    const problem = resourceProblem(view, config) ?? routers.failures(id)[0]?.message ?? certificate;
    if (problem !== undefined) return problem;
  }
  return undefined;
}

export function unconfirmedRoute(reports: NodeReports, service: NormalizedService): string | undefined {
  const routers = reports.routers?.();
  const [nodeId] = routeEntries(service).flatMap(
    ({ id }) => routers?.pendingNodeIds({ routeId: id, certificateIds: [] }) ?? [],
  );
  const router = nodeId === undefined ? undefined : routers?.statuses().find((each) => each.nodeId === nodeId);
  return router && `router ${router.hostname} has not confirmed the change`;
}
