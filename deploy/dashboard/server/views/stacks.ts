// Serves the views of the stack pages. A stack consists of the objects with its label, however they were deployed.

import { plural } from "../../../../proto/base/text.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { deployFailed } from "../../../../proto/model/monitoring/conditions.ts";
import { expiryStatusOf } from "../../../../proto/model/service/expiry.ts";
import { DeploymentState, STACK_LABEL, hasEnded } from "../../../../proto/model/service/stack.ts";
import type { Deployment } from "../../../../proto/gen/stacks.ts";
import type { Status } from "../../api/common.ts";
import type { ServiceRow } from "../../api/services.ts";
import type { Stack, StackRow, StackViews } from "../../api/stacks.ts";
import { type Snapshot, latestDeployments } from "../../../client/queries/snapshot.ts";
import type { ViewHandlers } from "../handlers.ts";
import { STATUS_EVERY_MS } from "./services.ts";
import { type Cluster, serviceRows } from "./services/rows.ts";
import { deploymentSteps, deploymentSummary } from "./stack-deployments.ts";
import { byText } from "../../api/order.ts";

export const STACK_VIEWS: ViewHandlers<StackViews> = {
  stacks: { everyMs: STATUS_EVERY_MS, load: stackRows },
  stack: { everyMs: STATUS_EVERY_MS, load: (context, { stack = "" }) => stackOf(context, stack) },
  // Steps are not watched, so they can change without a change in the snapshot.
  stackSteps: { throttleMs: 1_000, everyMs: 5_000, load: (context, { stack = "" }) => deploymentSteps(context, stack) },
};

/** Includes stacks without services whose deployment is in progress or has failed. */
export function stackRows(cluster: Cluster): readonly StackRow[] {
  const { snapshot } = cluster;
  const stacks = Map.groupBy(snapshot.services.values(), ({ spec }) => spec.labels[STACK_LABEL] ?? "");
  const deployments = latestDeployments(snapshot);
  const unfinished = [...deployments.values()].filter(({ state }) => state !== DeploymentState.COMPLETE);
  return [...new Set([...stacks.keys(), ...unfinished.map(({ stack }) => stack)])]
    .filter((name) => name !== "")
    .sort(byText)
    .map((name) => {
      const services = serviceRows(cluster, stacks.get(name) ?? []);
      const brief = services.map((service) => ({ name: service.name, sites: service.sites, status: service.status }));
      return { name, services: brief, expiry: expiryOf(snapshot, name), ...healthOf(services, deployments.get(name)) };
    });
}

export function stackOf(cluster: Cluster, name: string): Stack | null {
  const { snapshot } = cluster;
  const members = stackServices(snapshot, name);
  const deployment = latestDeployments(snapshot).get(name);
  if (members.length === 0 && deployment === undefined) return null;
  const services = serviceRows(cluster, members);
  /** The stack's own objects, and the external ones that its services use. */
  const namesOf = (
    kind: "networks" | "secrets" | "configs",
    used: (task: NormalizedService["spec"]["task"]) => readonly string[],
  ): readonly string[] => {
    const ids = new Set(members.flatMap(({ spec }) => used(spec.task)));
    return [...snapshot[kind].values()]
      .filter(({ id, spec }) => ids.has(id) || spec.labels[STACK_LABEL] === name)
      .map(({ spec }) => spec.name)
      .sort();
  };
  return {
    name,
    services,
    expiry: expiryOf(snapshot, name),
    ...healthOf(services, deployment),
    networks: namesOf("networks", ({ networks }) => networks.map(({ target }) => target)),
    secrets: namesOf("secrets", ({ container }) => container.secrets.map(({ id }) => id)),
    configs: namesOf("configs", ({ container }) => container.configs.map(({ id }) => id)),
    volumes: volumeNames(members),
  };
}

export function stackServices({ services }: Snapshot, name: string): readonly NormalizedService[] {
  return [...services.values()].filter(({ spec }) => spec.labels[STACK_LABEL] === name);
}

export function volumeNames(services: readonly NormalizedService[]): readonly string[] {
  const named = services
    .flatMap(({ spec }) => spec.task.container.mounts)
    .filter(({ source, type }) => type === Mount_Type.VOLUME && source !== "");
  return [...new Set(named.map(({ source }) => source))].sort();
}

function expiryOf({ expiries }: Snapshot, name: string): StackRow["expiry"] {
  const expiry = expiries.values().find(({ stack }) => stack === name);
  return expiry && { status: expiryStatusOf(expiry), atMs: expiry.expiresAtMs };
}

function healthOf(
  services: readonly ServiceRow[],
  latest: Deployment | undefined,
): Pick<StackRow, "status" | "deployment"> {
  if (latest === undefined) return { deployment: undefined, status: servicesStatus(services) };
  const deployment = deploymentSummary(latest);
  if (hasEnded(latest) && typeof deployFailed(latest) === "object")
    return { deployment, status: { tone: "error", label: "Deploy failed" } };
  const isSettled = hasEnded(latest) && latest.state !== DeploymentState.FAILED;
  return { deployment, status: isSettled ? servicesStatus(services) : deployment.status };
}

function servicesStatus(services: readonly ServiceRow[]): Status {
  if (services.length === 0) return { tone: "neutral", label: "No services" };
  const tones = services.map(({ status }) => status.tone);
  const { length } = tones.filter((tone) => tone === "error" || tone === "warning");
  const label = `${length} of ${services.length} ${plural(length, "needs", "need")} attention`;
  if (length > 0) return { tone: tones.includes("error") ? "error" : "warning", label };
  return tones.includes("busy") ? { tone: "busy", label: "In progress" } : { tone: "ok", label: "Healthy" };
}
