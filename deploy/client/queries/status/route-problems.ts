// Finds the problems of routers, certificates and the requests that routes answer. Pure.

import { shellWord } from "../../../../proto/base/shell.ts";
import { CertificateStatus_State as State } from "../../../../proto/gen/routes.ts";
import { RECENT_TRAFFIC_MS, trafficSummary } from "../../../../proto/model/monitoring/traffic.ts";
import type { Site } from "../routes.ts";
import { type Problem, type ProblemKind, problem } from "./problem.ts";
import { type Evidence, aboutService, lastingServices, stackOf } from "./service-problems.ts";

/** Requests are failing if more than this share got an error, and more than this many. */
const ERRORS = { share: 0.5, count: 2 } as const;
const CERTIFICATES: Readonly<Partial<Record<State, ProblemKind>>> = {
  [State.FAILED]: "Certificate failed",
  [State.EXPIRED]: "Certificate expired",
  [State.VALID]: "Certificate not renewed",
};
const ROUTERS = { command: "tsswarm route ls", object: { type: "route", ref: "" } };

export function* routeProblems({ routing, snapshot }: Evidence): Generator<Problem> {
  const { routers = [], sites = [] } = routing ?? {};
  // A node that is down is a problem of its own.
  for (const { down, error, hostname } of routers)
    if (!down && error !== "") yield problem("Router failing", { ...ROUTERS, subject: hostname, reason: error });
  if (routers.length === 0 && sites.length > 0) {
    const reason = "no node is a router: check the cluster's router constraints and the nodes' versions";
    yield problem("No router", { ...ROUTERS, subject: "", reason });
  }
  const about = (subject: string, own: readonly Site[]): Omit<Problem, "kind" | "reason" | "severity"> => {
    const services = own.flatMap(({ route }) => snapshot.services.get(route.serviceId) ?? []);
    return {
      subject,
      command: `tsswarm route inspect --pretty ${shellWord(own[0]?.name ?? subject)}`,
      object: ROUTERS.object,
      stacks: services.length < own.length ? undefined : [...new Set(services.map(stackOf))],
    };
  };
  for (const site of sites)
    for (const { message } of site.route.failures.slice(0, 1))
      yield problem("Route failing", { ...about(site.name, [site]), reason: message });
  // Routes with different paths share their host's certificate.
  for (const [host, own] of Map.groupBy(sites, ({ certificate }) => certificate.host)) {
    const { message = "", state = State.NONE } = own[0]?.certificate ?? {};
    const kind = state === State.VALID && message === "" ? undefined : CERTIFICATES[state];
    if (kind !== undefined) yield problem(kind, { ...about(host, own), reason: message });
  }
}

export function* requestProblems({ routing, snapshot, stats }: Evidence): Generator<Problem> {
  const seconds = RECENT_TRAFFIC_MS / 1_000;
  const traffic = new Map(stats?.services.map(({ usage }) => [usage.name, usage.traffic]));
  const sitesOf = Map.groupBy(routing?.sites ?? [], ({ route }) => route.serviceId);
  for (const service of lastingServices(snapshot)) {
    const [own, sites = []] = [traffic.get(service.spec.name), sitesOf.get(service.id)];
    // Maintenance mode answers with an error on purpose.
    if (own === undefined || (sites.length > 0 && sites.every(({ route }) => route.maintenance === true))) continue;
    const { errorShare = 0, errors } = trafficSummary(own);
    if (errorShare <= ERRORS.share || Math.round(errors * seconds) <= ERRORS.count) continue;
    yield problem("Requests failing", {
      ...aboutService(service),
      reason: `${Math.round(errorShare * 100)}% of its requests in the last ${seconds} seconds got a 5xx status or no response`,
      command: `tsswarm service logs --tail 50 ${service.spec.name}`,
    });
  }
}
