// Requests to a lab's routers, and what their HAProxy keeps on disk.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { filesWith } from "../../cluster/support/live-files.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { bound, eventually } from "../../cluster/support/timeouts.ts";

export const HEALTH_PATH = "/.well-known/tsswarm/health";

export interface RouteRequest {
  readonly node: string;
  readonly host: string;
  readonly path?: string;
}

/** Requests a route at the node's own router. Returns the status, which is "000" without a complete response. */
export async function statusOf(lab: TestLab, { host, node, path = "/" }: RouteRequest): Promise<string> {
  const flags = ["-s", "--noproxy", "*", "--max-time", "60", "-o", "/dev/null", "-w", "%{http_code}"];
  const ran = await lab.on(node, ["curl", ...flags, "-H", `Host: ${host}`, `http://${lab.address(node)}${path}`]);
  return ran.code === 0 ? ran.stdout : "000";
}

export async function untilStatus(lab: TestLab, request: RouteRequest, status: string): Promise<void> {
  let last = "";
  await eventually(
    async () => (last = await statusOf(lab, request)) === status || undefined,
    () => `${request.host} on ${request.node} answers ${status}, not ${last}`,
  );
}

/** Waits until every router serves every route. */
export async function untilServed(lab: TestLab): Promise<void> {
  await eventually(async () => {
    for await (const { routes } of lab.control.listRoutes({ serviceIds: [] }, { signal: bound() }))
      if (routes.some(({ pendingNodeIds }) => pendingNodeIds.length > 0)) return undefined;
    return true;
  });
}

export function routerDir(lab: TestLab, node: string): string {
  return join(labNodePaths(lab.lab.name, node).runDir, "router");
}

export function hasPrivateKey(directory: string): boolean {
  return existsSync(directory) && filesWith(directory, ["PRIVATE KEY"]).length > 0;
}
