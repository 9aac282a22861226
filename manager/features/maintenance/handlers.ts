// The calls that start an upgrade, and that read or end an upgrade or a reboot.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import {
  type EndMaintenanceRequest,
  type MaintenanceResponse,
  Maintenance_State as State,
} from "../../../proto/gen/maintenance.ts";
import { newId } from "../../../proto/model/ids.ts";
import { maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { setMaintenance } from "./run.ts";
import { finishUpgrade, leftOutWarnings } from "./upgrade/finish.ts";
import { requestRollback } from "./upgrade/rollback.ts";
import { startUpgrade } from "./upgrade/start.ts";
import type { Operations } from "../../operations/blockers.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";

export interface MaintenanceDeps {
  readonly store: Store;
  readonly random: Random;
  readonly leaderId: string;
  readonly operations: Operations;
}

export function maintenanceHandlers({
  leaderId,
  operations,
  random,
  store,
}: MaintenanceDeps): Pick<ClusterControl, "startUpgrade" | "endMaintenance" | "getMaintenance"> {
  return {
    startUpgrade: (request) =>
      store.update((tx) => startUpgrade(tx, request, { id: newId(random), leaderId, operations })),
    endMaintenance: (request) => store.update((tx) => end(tx, request)),
    getMaintenance: () => Promise.resolve(statusOf(store.view())),
  };
}

function end(tx: WriteTx, { finish, id }: EndMaintenanceRequest): MaintenanceResponse {
  const maintenance = maintenanceOf(tx);
  if (maintenance?.id !== id)
    throw preconditionError('that upgrade or reboot is not the current one: see "tsswarm system upgrade --status"');
  if (maintenance.upgrade !== undefined) (finish ? finishUpgrade : requestRollback)(tx);
  else if (finish) throw preconditionError("there is no upgrade to finish");
  else if (maintenance.state === State.RUNNING)
    setMaintenance(tx, { ...maintenance, error: "stopped on request", isCancelled: true });
  return statusOf(tx);
}

function statusOf(view: ReadTx): MaintenanceResponse {
  return { maintenance: maintenanceOf(view), warnings: leftOutWarnings(view) };
}
