// Describes a plan for the user. Pure.

import { printDecimalBytes, printDuration } from "../../../proto/base/units.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { shellWord } from "../../../proto/base/shell.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { table } from "../../client/describe/table.ts";
import { hostOf } from "../copy-step.ts";
import { isLive, stackOf } from "../docker-types.ts";
import type { Migration, MovedService } from "../record.ts";
import type { Swarm } from "../survey.ts";
import type { TraefikRoutes } from "../traefik/routes.ts";
import { type Clusters, problemOf } from "./hosts.ts";
import type { GroupPlan, Plan } from "./plan.ts";

/** Stopping, installing the copy and starting. */
const HANDOVER_MS = 5_000;
/** The final pass examines every file three times. */
const MS_PER_FILE = 0.1;

const GENERAL = `In every stack:
  - Containers may open 1,024 files, unless the service has ulimits or tsswarmd has --default-ulimit.
  - Programs behind the routing mesh see their clients' real addresses.
  - Task addresses change, long connections are closed, and old logs are not copied.
  - Docker does not reveal registry credentials: run "tsswarm login --cluster" for private images.
`;

export function planText({ clusters, groups, migrations, routes }: Plan): string {
  const hosts = clusters.swarm.nodes
    .map((node) => [node.Description.Hostname ?? node.ID, node.Spec.Role, problemOf(node, clusters) ?? "ready"])
    .sort((a, b) => (a.join() < b.join() ? -1 : 1));
  const routesOf = ({ services }: Pick<Migration, "services">): string =>
    routes.map((each) => (services.some(({ name }) => name === each.service) ? routesText(each) : "")).join("");
  return [
    table([["HOST", "ROLE IN DOCKER", "STATUS"], ...hosts]),
    ...groups.map((group) => groupText(group, clusters) + routesOf(group)),
    ...migrations.map((each) => `${each.stacks.join(", ")}: ${stateText(each, clusters.swarm)}\n${routesOf(each)}`),
    ...(routes.length > 0
      ? ["The routes lack the middlewares that Traefik's own configuration adds to its entry points.\n"]
      : []),
    groups.length > 0 ? GENERAL : "Docker has no other services.\n",
  ].join("\n");
}

/** The services of the migration's stacks that have tasks in Docker. A pipeline may have added or recreated them. */
export function runningInDocker(
  { stacks }: Migration,
  { services, tasks }: Pick<Swarm, "services" | "tasks">,
): readonly string[] {
  const ids = new Set(tasks.filter(isLive).map(({ ServiceID }) => ServiceID));
  return services.filter((each) => ids.has(each.ID) && stacks.includes(stackOf(each))).map(({ Spec }) => Spec.Name);
}

export function isSettled(migration: Migration, swarm: Swarm): boolean {
  return migration.phase === "done" && runningInDocker(migration, swarm).length === 0;
}

export function stateText(migration: Migration, swarm?: Swarm): string {
  const { phase, stacks, target } = migration;
  const [over, back] = ["stack", "back"].map((verb) => `"tsswarm migrate ${verb} ${stacks.join(" ")}"`);
  if (phase === "done" && (swarm === undefined || isSettled(migration, swarm))) return "moved";
  if (phase === "done") return `moved, but Docker runs it again; stop whatever deploys there, and run ${over}`;
  return target === "tsswarm"
    ? `partly moved; continue with ${over}, or undo it with ${back}`
    : `partly returned to Docker; continue with ${back}, or undo it with ${over}`;
}

export function section(title: string, lines: Iterable<string>): string {
  const items = [...lines].map((line) => `    ${sanitizeLine(line)}\n`);
  return items.length === 0 ? "" : `  ${title}:\n${items.join("")}`;
}

function groupText(group: GroupPlan, { hosts }: Clusters): string {
  const { copies, findings, services, shared, stacks } = group;
  const verdict =
    findings.obstacles.size > 0 ? "cannot move yet" : `can move with "tsswarm migrate stack ${stacks.join(" ")}"`;
  const rows = table(services.map((service) => [service.name, methodText(service, group)]));
  const data = copies.map(({ name, nodeId, sizeBytes }) => [
    name,
    hostOf(hosts, nodeId).name,
    printDecimalBytes(sizeBytes),
  ]);
  return [
    `${stacks.join(", ")}: ${verdict}\n`,
    shared.length > 0 ? `  They move together, because they share ${shared.join(" and ")}.\n` : "",
    section("Obstacles", findings.obstacles),
    section("Services", rows.split("\n").slice(0, -1)),
    section("Data", table(data).split("\n").slice(0, -1)),
    section("Differences", findings.differences),
  ].join("");
}

function methodText({ isIdle, spec, stopsFirst }: MovedService, { copies }: GroupPlan): string {
  if (isIdle) return "no tasks";
  const check = spec.task.container.healthcheck;
  if (!stopsFirst) return "no pause; runs in both clusters until the ports are switched";
  const startsFast = (check?.startPeriodMs ?? 0) > 0;
  const checkMs =
    check === undefined || check.test[0] === "NONE"
      ? 0
      : startsFast
        ? (check.startIntervalMs ?? DEFAULTS.healthStartIntervalMs)
        : (check.intervalMs ?? DEFAULTS.healthIntervalMs);
  const pauseMs = HANDOVER_MS + checkMs + MS_PER_FILE * copies.reduce((sum, { entries }) => sum + entries, 0);
  return `stops first; pause of about ${printDuration(Math.ceil(pauseMs / 1_000) * 1_000)}, plus the program's own stop and start`;
}

function routesText({ routes, service, unmatched }: TraefikRoutes): string {
  const commands = routes.map((route) => `tsswarm service update --route-add ${shellWord(route)} ${service}`);
  return (
    section(`Routes for the Traefik labels of ${service}`, commands) +
    section(`Traefik labels of ${service} without a route`, unmatched)
  );
}
