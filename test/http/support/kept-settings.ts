// What older clients and Docker's do not know, and must not drop when they write a spec back.

import assert from "node:assert/strict";
import { defined } from "../../../proto/base/assert.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { bound } from "../../cluster/support/timeouts.ts";

/** Sets a router and an ACME setting. Without agreeing to the terms, no CA is contacted. */
export const SWARM_SETTINGS: readonly string[] = ["--router-access-log", "--acme-email=ops@example.test"];

/** Reads the service's routes, scaling policy and shared volumes, and the cluster's router and ACME settings. */
export async function routeSettings(lab: TestLab, name: string): Promise<object> {
  const service = await lab.control.getService({ ref: name }, { signal: bound() });
  const cluster = await lab.control.getCluster({}, { signal: bound() });
  const { autoscale, routes, task } = defined(service.spec, "the service's spec");
  const { acme, router } = defined(cluster.spec, "the cluster's spec");
  const shared = task?.container?.mounts.find(({ volumeShared }) => volumeShared === true)?.source;
  const settings = { routes, autoscale, shared, router, acme };
  for (const [key, value] of Object.entries(settings)) assert.notEqual(value, undefined, `${key} is missing`);
  return settings;
}
