// Registers the passes, calls and alerts of volumes. Their backups are a feature of their own.

import type { PassBasics, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { EpochPass } from "../../mechanisms/volumes/epochs/epoch-pass.ts";
import { HomePass } from "../../mechanisms/volumes/home-pass.ts";
import { NeedsPass } from "../../mechanisms/volumes/placement/needs-pass.ts";
import { VolumeReplicaPass } from "../../mechanisms/volumes/replicas/replica-pass.ts";
import { FailoverPass } from "../../mechanisms/volumes/failover/pass.ts";
import { MovePass } from "../../mechanisms/volumes/moves/pass.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { Random } from "../../../proto/base/random.ts";
import { listClusterVolumes } from "./list.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { usePath } from "./use-path.ts";
import { useVolume } from "./use.ts";
import { removeStackVolume } from "./remove.ts";
import { forgetVolume } from "./forget.ts";
import { failoverVolume } from "./failover/failover.ts";
import { asHandler } from "../../mechanisms/calls/handlers.ts";
import { failoverProgress } from "./failover/progress.ts";
import { pendingOperations } from "./operations.ts";
import { cancelOperation } from "./cancel.ts";
import { moveVolume, cancelVolumeMove } from "./move.ts";
import type { Operations } from "../../operations/blockers.ts";
import { conversions, activations, growths, failovers } from "../../mechanisms/volumes/operations/copies.ts";
import { moves } from "../../mechanisms/volumes/operations/moves.ts";

export function passes({ newId }: PassBasics): StagedPasses {
  return {
    volumes: [
      new EpochPass(newId),
      new HomePass(),
      new NeedsPass(),
      new VolumeReplicaPass(newId),
      new FailoverPass(newId),
    ],
    "volume moves": [new MovePass(newId)],
  };
}

export function handlers(deps: NodeQueryDeps & { readonly store: Store; readonly random: Random }): FeatureHandlers {
  const { store } = deps;
  return {
    listClusterVolumes: (request, { signal }) => listClusterVolumes(deps, request, signal),
    useVolume: (request, { signal }) =>
      isHostPath(request.name) ? usePath(deps, request, signal) : store.update((tx) => useVolume(tx, request)),
    removeStackVolume: (request, { signal }) => removeStackVolume(deps, request, signal),
    forgetVolume: (request) => store.update((tx) => forgetVolume(tx, request)),
    failoverVolume: (request) => store.update((tx) => failoverVolume(tx, request)),
    getFailover: asHandler((request) => failoverProgress(store.view(), request)),
    listVolumeOperations: asHandler(() => ({ operations: pendingOperations(store.view()) })),
    cancelVolumeOperation: (request, { signal }) => cancelOperation(deps, request, signal),
    moveVolume: (request, { signal }) => moveVolume(deps, request, signal),
    cancelVolumeMove: (request) => store.update((tx) => cancelVolumeMove(tx, request)),
  };
}

export const operations: Operations = [moves, conversions, failovers, activations, growths];

export { alerts } from "./alerts.ts";
