// Ends the time in which an upgrade can be rolled back, which releases the format level.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import {
  HostOrder_Action as Action,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../../proto/gen/maintenance.ts";
import { isMaintenanceActive, maintenanceOf } from "../../../../proto/model/maintenance/state.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { current, setState } from "../run.ts";
import { orderOf, runsVersion, upgradeOf } from "./orders.ts";

/** After a rollback that stopped, it leaves every node at the version that it has. */
export function finishUpgrade(tx: WriteTx): void {
  const { state, steps } = current(tx);
  const name = `the upgrade to ${upgradeOf(tx).version}`;
  if (state === State.COMPLETED) return;
  if (state === State.ROLLED_BACK) throw preconditionError(`${name} was rolled back, so there is nothing to finish`);
  if (isMaintenanceActive(current(tx))) throw preconditionError(`${name} is in progress: wait until it ends`);
  const unsettled = steps.find(
    (step) => step.state === Step.FAILED && (orderOf(tx, step.nodeId)?.action ?? Action.CONFIRM) !== Action.CONFIRM,
  );
  if (unsettled !== undefined)
    throw preconditionError(
      `node ${unsettled.nodeName} may still roll back: repair it, or remove it with "tsswarm node rm"`,
    );
  setState(tx, State.COMPLETED);
}

/** Names the nodes that joined late or were changed by hand, or that a stopped upgrade left behind. */
export function leftOutWarnings(view: ReadTx): readonly WarningText[] {
  const { error, state, upgrade } = maintenanceOf(view) ?? {};
  if (upgrade === undefined) return [];
  const { version } = upgrade;
  const warn = (isUpgraded: boolean, text: string): readonly WarningText[] =>
    view.nodes
      .all()
      .flatMap((node) =>
        runsVersion(node, version) === isUpgraded ? asWarning("mixed-versions", `node ${nodeName(node)} ${text}`) : [],
      );
  if (state === State.ROLLED_BACK) return warn(true, `still runs ${version}, which this upgrade did not install there`);
  if (state === State.UPGRADED || (state === State.COMPLETED && error !== ""))
    return warn(false, `does not run ${version}: once this upgrade is finished, start it again`);
  return [];
}
