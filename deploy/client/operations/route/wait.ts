// Waits until every router that is up serves some services' routes and their certificates.

import { shortList, truncateLines } from "../../../../proto/base/text.ts";
import { RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import { type RouterStatus, CertificateStatus_State as State } from "../../../../proto/gen/routes.ts";
import { DNS_LIMITS_MS } from "../../../../proto/model/routes/acme-dns.ts";
import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type Routing, type Site, closedTaskLines, errorOf, fetchRouting, isReady } from "../../queries/routes.ts";
import { poll } from "../../follow.ts";

const POLL_MS = 250;
/** How long each kind of obstacle may last. A reported failure can be from before the change, so it gets a little time. */
const LIMITS_MS = {
  failure: 5_000,
  router: 45_000,
  certificate: 120_000,
  dns: DNS_LIMITS_MS.job + DNS_LIMITS_MS.record + 120_000,
};
const SHOWN_MAX = 10;

interface Obstacle {
  readonly kind: keyof typeof LIMITS_MS;
  readonly text: string;
  /** Absent for the routers and the route's settings. */
  readonly source?: "acme" | "tasks";
  readonly site?: Site;
}

interface RouteWait {
  readonly serviceIds: readonly string[];
  /** The user did not ask for these routes, so only trouble with the service's own tasks is a failure. */
  readonly toleratesCluster?: boolean;
}

interface Outcome extends Routing {
  /** The obstacles that ended the wait. */
  readonly failed: readonly Obstacle[];
  readonly tolerated: readonly Obstacle[];
}

export type RouteProgress =
  | { readonly kind: "routing" }
  /** Reported once, if a certificate has yet to be issued. */
  | { readonly kind: "certificates" }
  | { readonly kind: "served"; readonly sites: readonly Site[] };

/** Throws FailedPrecondition with the reason if a route is not served. */
export async function untilServed(
  client: OperationClient,
  request: RouteWait,
  onProgress: OnProgress<RouteProgress>,
): Promise<void> {
  const failure = await whyNotServed(client, request, onProgress);
  if (failure !== undefined) throw notServed(failure);
}

/**
 * Waits for the routes. Returns indented lines, each after a line break, if one is not served. Throws FailedPrecondition
 * if only ACME's certificates are missing: they come once the user's DNS records do, so the change must not be undone.
 */
export async function whyNotServed(
  client: OperationClient,
  request: RouteWait,
  onProgress: OnProgress<RouteProgress>,
): Promise<string | undefined> {
  if (request.serviceIds.length === 0) return undefined;
  onProgress({ kind: "routing" });
  let isAnnounced = false;
  const { failed, routers, sites, tolerated } = await untilClear(client, request, (routing) => {
    const obstacles = obstaclesOf(routing, (site) => [...certificateObstacle(site), ...portObstacles(site)]);
    const isPending = obstacles.some(({ kind }) => kind === "certificate" || kind === "dns");
    if (isPending && !isAnnounced) onProgress({ kind: "certificates" });
    isAnnounced ||= isPending;
    return obstacles;
  });
  if (failed.some(({ source }) => source !== "acme")) return linesOf(failed);
  if (failed.length > 0) throw notServed(linesOf(failed));
  warnAboutDown(routers, onProgress);
  if (tolerated.length > 0)
    reportWarnings(onProgress, [asWarning("route-not-served", `WARNING: routes are not served:${linesOf(tolerated)}`)]);
  onProgress({ kind: "served", sites: sites.filter((each) => tolerated.every(({ site = each }) => site !== each)) });
  return undefined;
}

/** Waits until the routers have their settings and these services' routes. Throws FailedPrecondition if one cannot. */
export async function untilApplied(
  client: OperationClient,
  { serviceIds }: { readonly serviceIds: readonly string[] },
  onProgress: OnProgress,
): Promise<void> {
  if (serviceIds.length === 0) return;
  // A router serves a route only with the current settings. The route's own trouble does not depend on them.
  const { failed, routers } = await untilClear(client, { serviceIds }, (routing) => {
    const sites = routing.sites.map((site) => ({ ...site, route: { ...site.route, failures: [] } }));
    return obstaclesOf({ ...routing, sites }, () => []);
  });
  if (failed.length > 0) throw notServed(linesOf(failed));
  warnAboutDown(routers, onProgress);
}

function warnAboutDown(routers: readonly RouterStatus[], onProgress: OnProgress): void {
  const down = routers.filter((router) => router.down).map(({ hostname }) => hostname);
  if (down.length > 0)
    reportWarnings(onProgress, [
      asWarning("node-trouble", `WARNING: these routers are down: ${shortList(down, SHOWN_MAX)}`),
    ]);
}

function untilClear(
  client: OperationClient,
  { serviceIds, toleratesCluster = false }: RouteWait,
  obstaclesIn: (routing: Routing) => readonly Obstacle[],
): Promise<Outcome> {
  const isTolerated = ({ source }: Obstacle): boolean => toleratesCluster && source !== "tasks";
  let startedMs = 0;
  let failedMs: number | undefined;
  const read = (): Promise<Routing> => fetchRouting(client, serviceIds);
  const outageError = ({ message }: Error): Error => notServed(`\n  ${message}`);
  return poll(client, { read, everyMs: POLL_MS, outageError }, (routing, nowMs) => {
    const obstacles = obstaclesIn(routing);
    failedMs = obstacles.some(({ kind }) => kind === "failure") ? (failedMs ?? nowMs) : undefined;
    // The other limits start when DNS-01 is done.
    if (obstacles.some(({ kind }) => kind === "dns")) startedMs = nowMs;
    const sinceMs = { failure: failedMs ?? nowMs, router: startedMs, certificate: startedMs, dns: 0 };
    const isOverall = nowMs - startedMs >= LIMITS_MS.certificate;
    const overdue = obstacles.filter(({ kind }) => isOverall || nowMs - sinceMs[kind] >= LIMITS_MS[kind]);
    const failed = overdue.filter((each) => !isTolerated(each));
    const isOver = failed.some(({ source }) => source !== "acme") || overdue.length === obstacles.length;
    return isOver ? { ...routing, failed, tolerated: overdue.filter(isTolerated) } : undefined;
  });
}

function obstaclesOf({ routers, sites }: Routing, ownOf: (site: Site) => readonly Obstacle[]): readonly Obstacle[] {
  if (sites.length === 0) return [];
  const up = routers.filter(({ down }) => !down);
  if (up.length === 0) {
    const why =
      routers.length === 0 ? "no node is a router: see the constraints in `tsswarm info`" : "every router is down";
    return [{ kind: "failure", text: why }];
  }
  return sites.flatMap((site) =>
    [...up.flatMap((router) => routerObstacle(router, site)), ...ownOf(site)].map((each) => ({ ...each, site })),
  );
}

function routerObstacle(router: RouterStatus, site: Site): readonly Obstacle[] {
  if (isReady(router, site)) return [];
  const error = errorOf(router, site);
  return error === ""
    ? [{ kind: "router", text: `router ${router.hostname} has not confirmed the change` }]
    : [{ kind: "failure", text: `router ${router.hostname}: ${error}` }];
}

/** A starting task is no obstacle, because a request may have just woken the service. */
function portObstacles(site: Site): readonly Obstacle[] {
  const { closedTasks, maintenance, servingTasks } = site.route;
  if (servingTasks > 0 || maintenance === true || closedTasks.every(({ starting }) => starting)) return [];
  return closedTaskLines(site).map((line) => ({ kind: "failure", text: `task ${line}`, source: "tasks" }));
}

function certificateObstacle({ certificate: { awaitsDns, host, message, source, state } }: Site): readonly Obstacle[] {
  if (state === State.NONE || state === State.VALID) return [];
  const about = source === RouteConfig_Tls.ACME && ({ source: "acme" } as const);
  if (state === State.PENDING)
    return [
      { ...about, kind: awaitsDns ? "dns" : "certificate", text: `the certificate for ${host} is still pending` },
    ];
  const what = state === State.EXPIRED ? `the certificate for ${host} has expired` : `${host} has no certificate`;
  return [{ ...about, kind: "failure", text: message === "" ? what : `${what}: ${message}` }];
}

function linesOf(obstacles: readonly Obstacle[]): string {
  const texts = [...new Set(obstacles.map(({ text }) => text))];
  return truncateLines(texts, SHOWN_MAX)
    .map((text) => `\n  ${text}`)
    .join("");
}

function notServed(lines: string): SwarmError {
  return preconditionError(
    `the change is saved, but its routes are not served yet; \`tsswarm route ls\` shows their state:${lines}`,
  );
}
