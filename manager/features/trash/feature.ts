// Registers the passes, calls and alert of the trash.

import { TrashRow } from "../../../proto/gen/trash-control.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { paged } from "../../mechanisms/calls/handlers.ts";
import type { FeatureHandlers, PassBasics, Worker } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { type AuditDeps, auditPurges } from "./audit.ts";
import { DeployerDiskPass } from "./deployer-pass.ts";
import { TrashPeriodPass } from "./period-pass.ts";
import { VolumePurgePass } from "./purge-pass.ts";
import { purgeTrash } from "./purge.ts";
import { restoreTrash } from "./restore.ts";
import { describeRow, rowsMatching, rowsOf } from "./rows.ts";
import type { TrashDeps } from "./types.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return { cleanup: [new DeployerDiskPass(), new VolumePurgePass(newId)], "trash period": [new TrashPeriodPass()] };
}

export function workers(deps: AuditDeps): readonly Worker[] {
  return [(signal) => auditPurges(deps, signal)];
}

export { alerts } from "./alerts.ts";

export function handlers(deps: Omit<TrashDeps, "deployer">): FeatureHandlers {
  const { clock, store } = deps;
  return {
    listTrash: paged(clock, ({ ref }) => {
      const view = store.view();
      const all = rowsOf(view.trashItems.all());
      const listed = (ref === "" ? all : rowsMatching(all, ref)).map((row) => describeRow(view, row));
      return [...paginate<TrashRow>(listed, TrashRow)].map((rows) => ({ rows }));
    }),
    restoreTrash: (request, context) => restoreTrash(deps, request, context),
    purgeTrash: (request) => store.update((tx) => purgeTrash(tx, request)),
  };
}
