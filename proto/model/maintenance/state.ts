// The states of an upgrade or a rolling reboot.

import { type Maintenance, Maintenance_State } from "../../gen/maintenance.ts";

/** Whether it is restarting nodes. */
export function isMaintenanceActive(maintenance: Maintenance | undefined): boolean {
  return maintenance?.state === Maintenance_State.RUNNING || maintenance?.state === Maintenance_State.ROLLING_BACK;
}

/** Also true for an upgrade that only waits to be finished. */
export function isMaintenanceOpen(maintenance: Maintenance | undefined): boolean {
  return isMaintenanceActive(maintenance) || maintenance?.state === Maintenance_State.UPGRADED;
}
