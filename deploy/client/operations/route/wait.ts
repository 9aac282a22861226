// Waits until every router that is up serves some services' routes and their certificates.

import { shortList, truncateLines } from "../../../../proto/base/text.ts";
import type { RouterStatus } from "../../../../proto/gen/routes.ts";
import { DNS_LIMITS_MS } from "../../../../proto/model/routes/acme-dns.ts";
import { CONFIRM_MS, type RouteObstacle, routeObstacles } from "../../../../proto/model/routes/obstacles.ts";
import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type Routing, type Site, fetchRouting } from "../../queries/routes.ts";
import { poll } from "../../follow.ts";

const POLL_MS = 250;
/** How long each kind of obstacle may last. A reported failure can be from before the change, so it gets a little time. */
const LIMITS_MS = {
  failure: 5_000,
  router: CONFIRM_MS,
  certificate: 120_000,
  dns: DNS_LIMITS_MS.job + DNS_LIMITS_MS.record + 120_000,
};
const SHOWN_MAX = 10;

interface RouteWait {
  readonly serviceIds: readonly string[];
  /** The user did not ask for these routes, so only trouble with the service's own tasks is a failure. */
  readonly toleratesCluster?: boolean;
  /** The leader has found the routes served, so only those that still lack a certificate from ACME can fail. */
  readonly isChecked?: boolean;
}

interface Outcome extends Routing {
  /** The obstacles that ended the wait. */
  readonly failed: readonly RouteObstacle[];
  readonly tolerated: readonly RouteObstacle[];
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
    const obstacles = obstaclesOf(routing);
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
  const isServed = ({ certificate, route }: Site): boolean =>
    !tolerated.some(({ host = certificate.host, routeId }) => routeId === route.id && host === certificate.host);
  onProgress({ kind: "served", sites: sites.filter(isServed) });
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
    return obstaclesOf({ ...routing, sites }).filter(({ source }) => source === "routers");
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
  { isChecked = false, serviceIds, toleratesCluster = false }: RouteWait,
  obstaclesIn: (routing: Routing) => readonly RouteObstacle[],
): Promise<Outcome> {
  const awaitedAcme = new Set<string>();
  const isTolerated = ({ routeId, source }: RouteObstacle): boolean =>
    isChecked ? toleratesCluster || !awaitedAcme.has(routeId) : toleratesCluster && source !== "tasks";
  let startedMs = 0;
  let failedMs: number | undefined;
  const read = (): Promise<Routing> => fetchRouting(client, serviceIds);
  const outageError = ({ message }: Error): Error => notServed(`\n  ${message}`);
  return poll(client, { read, everyMs: POLL_MS, outageError }, (routing, nowMs) => {
    const obstacles = obstaclesIn(routing);
    for (const { routeId, source } of obstacles) if (source === "acme") awaitedAcme.add(routeId);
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

function obstaclesOf({ routers, sites }: Routing): readonly RouteObstacle[] {
  const routes = new Map(sites.map(({ route }) => [route.id, route]));
  return [...routes.values()].flatMap((route) => routeObstacles(routers, route));
}

function linesOf(obstacles: readonly RouteObstacle[]): string {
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
