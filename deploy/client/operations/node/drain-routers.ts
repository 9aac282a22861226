// Waits until outside load balancers have had time to stop using the drained routers.

import { isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { ListRoutesResponse } from "../../../../proto/gen/routes.ts";
import { poll } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";

const POLL_MS = 200;
const HEALTH_MS_MAX = 60_000;

export interface RouterDelay {
  readonly kind: "router-delay";
  readonly delayMs: number;
}

/**
 * Returns once the nodes' health URLs have been failing for the cluster's drain delay, or at once if it has none.
 * `names` maps node IDs to display names.
 */
export async function untilRoutersDrained(
  client: OperationClient,
  names: ReadonlyMap<string, string>,
  onProgress: OnProgress<RouterDelay>,
): Promise<void> {
  const delayMs = await poll(client, { read: () => firstPage(client), everyMs: POLL_MS }, (page, elapsedMs) => {
    const drainDelayMs = page?.config?.drainDelayMs ?? 0;
    const routers = (page?.routers ?? []).filter(({ down, nodeId }) => names.has(nodeId) && !down);
    if (drainDelayMs === 0 || routers.length === 0) return 0;
    const late = routers.find(({ draining }) => !draining);
    if (late === undefined) return drainDelayMs;
    if (elapsedMs < HEALTH_MS_MAX) return undefined;
    const reason = late.error === "" ? "see its daemon's log" : late.error;
    throw preconditionError(`the health URL of router ${late.hostname} is not failing yet: ${reason}`);
  });
  if (delayMs === 0) return;
  onProgress({ kind: "router-delay", delayMs });
  await client.clock.sleep(delayMs, client.signal);
}

async function firstPage(client: OperationClient): Promise<ListRoutesResponse | undefined> {
  const control = await client.control();
  try {
    // No service has this ID, so the page has only the routers.
    for await (const page of control.listRoutes({ serviceIds: [""] }, { signal: client.signal })) return page;
  } catch (error) {
    // An older daemon or leader has no routers.
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
  }
  return undefined;
}
