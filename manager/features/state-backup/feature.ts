// Registers the worker that backs up the cluster's state, and the passes and calls that follow a restore of it.

import type { TransferDeps } from "../image-transfers/transfer.ts";
import type { TermBasics, PassBasics, Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Repositories } from "../../../proto/model/volume/repository.ts";
import type { ImageExporter } from "../../../proto/model/image/backup.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { StateRestorePass } from "../../mechanisms/orchestrator/restore/restore.ts";
import { ClusterRecoveryPass } from "../../mechanisms/volumes/recovery/pass.ts";
import { isRehearsal } from "../../../proto/model/recovery.ts";
import { BackupWorker } from "./worker.ts";
import { RepositoryActivity } from "../volume-backups/repository/activity.ts";
import type { Store } from "../../persistence/store/store.ts";
import { asHandler } from "../../mechanisms/calls/handlers.ts";
import { stateRestoreStatus, applyRestore } from "../../lifecycle/nodes/restore-hold.ts";
import { recoveryStatus, resumeRecovery } from "./recovery/status.ts";
import type { Operations } from "../../operations/blockers.ts";
import { clusterRestores, recoveries } from "../../mechanisms/volumes/operations/restored-state.ts";

interface WorkerDeps extends TransferDeps, TermBasics {
  readonly random: Random;
  readonly leaderId: string;
  /** If unset, backup destinations cannot be used. */
  readonly repositories?: Repositories | undefined;
  readonly imageExporter?: ImageExporter | undefined;
}

export function passes({ newId }: PassBasics): StagedPasses {
  return { "state restore": [new StateRestorePass()], recovery: [new ClusterRecoveryPass(newId)] };
}

export function workers(deps: WorkerDeps): readonly Worker[] {
  const { imageExporter: exporter, leaderId: nodeId, repositories, store, termState } = deps;
  // A rehearsal shares its destinations with the real cluster, so it must neither add backups there nor prune any.
  if (repositories === undefined || isRehearsal(store.view())) return [];
  const worker = new BackupWorker({
    ...deps,
    nodeId,
    repositories,
    repositoryActivity: termState.of(RepositoryActivity),
    images: exporter && { ...deps, nodeId, exporter },
  });
  return [(signal) => worker.run(signal)];
}

export function handlers({ store }: { readonly store: Store }): FeatureHandlers {
  return {
    getRestore: asHandler(() => stateRestoreStatus(store.view())),
    applyRestore: () => applyRestore(store),
    getRecovery: asHandler(() => recoveryStatus(store.view())),
    resumeRecovery: (request) => store.update((tx) => resumeRecovery(tx, request)),
  };
}

export const operations: Operations = [clusterRestores, recoveries];
