// Carries out an order to reboot.

import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { type HostOrder, HostReport_Progress as Progress } from "../../../proto/gen/maintenance.ts";
import type { HostDeps, OrderResult } from "./deps.ts";
import { requireSystemd } from "./systemd.ts";

/** Reboots at most once per order, so that one which has failed cannot take effect at a later daemon start. */
export async function advanceReboot(deps: HostDeps, order: HostOrder, signal: AbortSignal): Promise<OrderResult> {
  if (order.bootId !== deps.bootId) {
    await deps.verify(signal);
    return { progress: Progress.VERIFIED };
  }
  const path = join(deps.stateDir, "last-reboot");
  if ((await readTextIfExists(path)) !== order.maintenanceId) {
    await requireSystemd(deps.systemd);
    await writeAtomic(path, order.maintenanceId, { sync: false });
    signal.throwIfAborted();
    await deps.systemd.reboot();
  }
  return { progress: Progress.RESTARTING };
}
