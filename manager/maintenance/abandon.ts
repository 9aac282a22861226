// Stops the upgrade or reboot in a state that may be out of date, so that no host obeys an old order.

import { HostOrder_Action, HostReport_Progress, Maintenance_State } from "../../proto/gen/maintenance.ts";
import { isMaintenanceOpen } from "../../proto/model/maintenance/state.ts";
import type { Store } from "../store/store.ts";
import { maintenanceOf, setOrder, setState } from "./run.ts";

/** After a forced new cluster, confirmed nodes keep their way back. A backup cannot tell whether they still have one. */
export async function abandonMaintenance(draft: Store, cause: "restore" | "new cluster"): Promise<void> {
  for (const { host, hostOrder, id } of draft.view().nodes.all()) {
    const isConfirmed =
      hostOrder?.action === HostOrder_Action.CONFIRM && host?.progress === HostReport_Progress.CONFIRMED;
    if (hostOrder !== undefined && (cause === "restore" || !isConfirmed))
      await draft.update((tx) => setOrder(tx, id, undefined));
  }
  const error = `the cluster was ${cause === "restore" ? "restored from a backup" : "recreated with --force-new-cluster"}`;
  if (isMaintenanceOpen(maintenanceOf(draft.view())))
    await draft.update((tx) => setState(tx, Maintenance_State.STOPPED, error));
}
