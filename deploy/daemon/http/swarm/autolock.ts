// The routes for autolock, and the wait that follows a change of the unlock key.

import { pendingWarning, untilRewrapped } from "../../../client/operations/swarm/autolock.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import type { Route, Routes } from "../route.ts";
import { empty, json } from "../server/response.ts";
import { withStatuses } from "../server/statuses.ts";

export const AUTOLOCK_ROUTES: Routes = {
  "GET /swarm/unlockkey": async (request, { control }) =>
    json({ UnlockKey: (await control.getUnlockKey({}, request)).key }),
  "POST /swarm/unlock": withStatuses({ PermissionDenied: 401 }, async (request, { local }) => {
    await local.swarmUnlock({ key: (await request.json()).string("UnlockKey") }, request);
    return empty(200);
  }),
};

/** Docker's response has no place for a warning, so unreachable managers are named in the daemon's log. */
export async function untilKeyApplied(...[request, { clock, control, logger }]: Parameters<Route>): Promise<void> {
  const status = await untilRewrapped(() => control.getUnlockKey({}, request), { clock, signal: request.signal });
  const warning = pendingWarning(status);
  if (warning !== undefined) logger.warn(warning);
}

export async function enableAutolock(...[request, backend]: Parameters<Route>): Promise<void> {
  const { meta, spec } = normalizeCluster(await backend.control.getCluster({}, request));
  const tokens = { rotateWorkerToken: false, rotateManagerToken: false };
  await backend.control.updateCluster({ version: meta.version, spec: { ...spec, autolock: true }, ...tokens }, request);
  await untilKeyApplied(request, backend);
}
