// The states of an upgrade or a rolling reboot.

import {
  type Maintenance,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State,
  type Upgrade,
} from "../../gen/maintenance.ts";
import type { Cluster, Node } from "../../gen/objects.ts";

/** The repository of the images that carry packages to the nodes. */
export const PACKAGE_REPOSITORY = "tsswarm-package";

/** Whether it is restarting nodes. */
export function isMaintenanceActive(maintenance: Maintenance | undefined): boolean {
  return maintenance?.state === Maintenance_State.RUNNING || maintenance?.state === Maintenance_State.ROLLING_BACK;
}

/** Also true for an upgrade that only waits to be finished. */
export function isMaintenanceOpen(maintenance: Maintenance | undefined): boolean {
  return isMaintenanceActive(maintenance) || maintenance?.state === Maintenance_State.UPGRADED;
}

/** Whether the step's node may restart its daemon or its host at any time. */
export function isRestarting({ state }: MaintenanceStep): boolean {
  return (
    state === Step.RESTARTING || state === Step.VERIFYING || state === Step.CONFIRMING || state === Step.ROLLING_BACK
  );
}

interface View {
  readonly clusters: { all(): readonly Pick<Cluster, "maintenance">[] };
  readonly nodes: { all(): readonly Pick<Node, "hostOrder">[] };
}

export function maintenanceOf(view: Pick<View, "clusters">): Maintenance | undefined {
  return view.clusters.all()[0]?.maintenance;
}

/** The upgrade that nodes can still go back from. That includes one whose rollback stopped halfway. */
export function revertibleUpgrade(view: View): Upgrade | undefined {
  const maintenance = maintenanceOf(view);
  const isHalfway =
    maintenance?.state === Maintenance_State.STOPPED &&
    view.nodes.all().some(({ hostOrder }) => hostOrder?.maintenanceId === maintenance.id);
  return isHalfway || isMaintenanceOpen(maintenance) ? maintenance?.upgrade : undefined;
}

/**
 * Whether the node's daemon is expected to miss heartbeats while its tasks run. The step's timeout limits this. A reboot
 * ends the tasks, and its node must not look as if it had returned.
 */
export function isNodeRestarting(view: Pick<View, "clusters">, nodeId: string): boolean {
  const maintenance = maintenanceOf(view);
  return (
    isMaintenanceActive(maintenance) &&
    maintenance?.upgrade !== undefined &&
    maintenance.steps.some((step) => step.nodeId === nodeId && isRestarting(step))
  );
}
