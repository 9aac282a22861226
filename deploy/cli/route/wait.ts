// Waits until every router that is up serves some services' routes and their certificates, then prints the URLs.

import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { shortList } from "../../../proto/base/short-list.ts";
import type { Service } from "../../../proto/gen/objects.ts";
import { CertificateStatus, CertificateStatus_State as State, type RouterStatus } from "../../../proto/gen/routes.ts";
import { DNS_LIMITS_MS } from "../../../proto/model/routes/acme-dns.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { type Context, print, warn } from "../context.ts";
import {
  type Routing,
  type Site,
  closedTaskLines,
  errorOf,
  fetchRouting,
  isReady,
} from "../../client/queries/routes.ts";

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
}

/** Does nothing for a service without routes. Throws FailedPrecondition with the reason if one is not served. */
export async function untilServiceServed(
  context: Context,
  service: Service | undefined,
  quiet: boolean,
): Promise<void> {
  if (service?.spec === undefined || routesOf(service.spec).length === 0) return;
  await untilServed(context, { serviceIds: [service.id], quiet });
}

/** Throws FailedPrecondition with the reason if a route is not served. */
export async function untilServed(
  context: Context,
  { quiet, serviceIds }: { readonly serviceIds: readonly string[]; readonly quiet: boolean },
): Promise<void> {
  if (serviceIds.length === 0 || context.signal.aborted) return;
  try {
    const { routers, sites } = await poll(context, () => fetchRouting(context, serviceIds), quiet);
    warnAboutDown(context, routers);
    if (!quiet) for (const site of sites) print(context, sanitizeText(servedText(site)));
  } catch (error) {
    if (!isSwarmError(error, "Cancelled") && !(error instanceof Error && error.name === "AbortError")) throw error;
    print(context, "Operation continuing in background.\nUse `tsswarm route ls` to check progress.");
  }
}

function servedText({ route: { config, maintenance, serviceId, serviceName }, url }: Site): string {
  const owner = serviceId === "" ? "The dashboard" : `Service ${serviceName}`;
  const location = config.options?.redirect?.location;
  if (maintenance === true) return `${owner} is in maintenance at ${url}`;
  return location === undefined ? `${owner} is served at ${url}` : `${url} redirects to ${location}`;
}

function warnAboutDown(context: Context, routers: readonly RouterStatus[]): void {
  const down = routers.filter((router) => router.down).map(({ hostname }) => hostname);
  if (down.length > 0) warn(context, `WARNING: these routers are down: ${shortList(down, SHOWN_MAX)}`);
}

/** Waits until the routers have their settings and these services' routes. Throws FailedPrecondition if one cannot. */
export async function untilApplied(context: Context, serviceIds: readonly string[]): Promise<void> {
  if (serviceIds.length === 0) return;
  // A router serves a route only with the current settings. The route's own trouble does not depend on them.
  const fetch = async (): Promise<Routing> => {
    const { routers, sites } = await fetchRouting(context, serviceIds);
    return {
      routers,
      sites: sites.map((site) => ({
        ...site,
        route: { ...site.route, failures: [], closedTasks: [] },
        certificate: CertificateStatus.create(),
      })),
    };
  };
  warnAboutDown(context, (await poll(context, fetch, true)).routers);
}

async function poll(context: Context, fetch: () => Promise<Routing>, quiet: boolean): Promise<Routing> {
  const firstMs = context.now();
  let startedMs = firstMs;
  let isAnnounced = quiet;
  let failedMs: number | undefined;
  for (;;) {
    const routing = await fetch().catch((error: unknown) => {
      if (isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded")) return error;
      throw error;
    });
    const obstacles: readonly Obstacle[] =
      "sites" in routing ? obstaclesOf(routing) : [{ kind: "router", text: routing.message }];
    if ("sites" in routing && obstacles.length === 0) return routing;
    const nowMs = context.now();
    failedMs = obstacles.some(({ kind }) => kind === "failure") ? (failedMs ?? nowMs) : undefined;
    // The other limits start when DNS-01 is done.
    if (obstacles.some(({ kind }) => kind === "dns")) startedMs = nowMs;
    const sinceMs = { failure: failedMs ?? nowMs, router: startedMs, certificate: startedMs, dns: firstMs };
    const isOverall = nowMs - startedMs >= LIMITS_MS.certificate;
    const overdue = obstacles.filter(({ kind }) => isOverall || nowMs - sinceMs[kind] >= LIMITS_MS[kind]);
    if (overdue.length > 0) throw notServed(overdue);
    if (!isAnnounced && obstacles.some(({ kind }) => kind === "certificate" || kind === "dns")) {
      print(context, "Waiting for certificates...");
      isAnnounced = true;
    }
    await sleep(POLL_MS, undefined, { signal: context.signal });
  }
}

function obstaclesOf({ routers, sites }: Routing): readonly Obstacle[] {
  if (sites.length === 0) return [];
  const up = routers.filter(({ down }) => !down);
  if (up.length === 0) {
    const why =
      routers.length === 0 ? "no node is a router: see the constraints in `tsswarm info`" : "every router is down";
    return [{ kind: "failure", text: why }];
  }
  return sites.flatMap((site) => [
    ...up.flatMap((router) => routerObstacle(router, site)),
    ...certificateObstacle(site),
    ...portObstacles(site),
  ]);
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
  return closedTaskLines(site).map((line) => ({ kind: "failure", text: `task ${line}` }));
}

function certificateObstacle({ certificate: { awaitsDns, host, message, state } }: Site): readonly Obstacle[] {
  if (state === State.NONE || state === State.VALID) return [];
  if (state === State.PENDING)
    return [{ kind: awaitsDns ? "dns" : "certificate", text: `the certificate for ${host} is still pending` }];
  const what = state === State.EXPIRED ? `the certificate for ${host} has expired` : `${host} has no certificate`;
  return [{ kind: "failure", text: message === "" ? what : `${what}: ${message}` }];
}

function notServed(obstacles: readonly Obstacle[]): SwarmError {
  const texts = [...new Set(obstacles.map(({ text }) => text))];
  const more = texts.length > SHOWN_MAX ? [`and ${texts.length - SHOWN_MAX} more`] : [];
  const lines = [...texts.slice(0, SHOWN_MAX), ...more].map((text) => `\n  ${text}`).join("");
  return new SwarmError(
    "FailedPrecondition",
    `the change is saved, but its routes are not served yet; \`tsswarm route ls\` shows their state:${lines}`,
  );
}
