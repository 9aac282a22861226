// `node drain --wait`: waits until outside load balancers have had time to stop using the drained routers.

import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { printDuration } from "../../../proto/base/units.ts";
import type { ListRoutesResponse } from "../../../proto/gen/routes.ts";
import { type Context, print } from "../context.ts";

const POLL_MS = 200;
const HEALTH_MS_MAX = 60_000;

/**
 * Returns once the nodes' health URLs have been failing for the cluster's drain delay, or at once if it has none.
 * `names` maps node IDs to display names.
 */
export async function untilRoutersDrained(context: Context, names: ReadonlyMap<string, string>): Promise<void> {
  const { signal } = context;
  const startedMs = context.now();
  for (;;) {
    const page = await firstPage(context);
    const delayMs = page?.config?.drainDelayMs ?? 0;
    const routers = (page?.routers ?? []).filter(({ down, nodeId }) => names.has(nodeId) && !down);
    if (delayMs === 0 || routers.length === 0) return;
    const late = routers.find(({ draining }) => !draining);
    if (late === undefined) {
      print(context, `waiting ${printDuration(delayMs)} for load balancers to notice the failing health URL`);
      return sleep(delayMs, undefined, { signal });
    }
    if (context.now() - startedMs >= HEALTH_MS_MAX) {
      const reason = late.error === "" ? "see its daemon's log" : late.error;
      throw new SwarmError(
        "FailedPrecondition",
        `the health URL of router ${late.hostname} is not failing yet: ${reason}`,
      );
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}

async function firstPage(context: Context): Promise<ListRoutesResponse | undefined> {
  const control = await context.control();
  try {
    // No service has this ID, so the page has only the routers.
    for await (const page of control.listRoutes({ serviceIds: [""] }, { signal: context.signal })) return page;
  } catch (error) {
    // An older daemon or leader has no routers.
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
  }
  return undefined;
}
