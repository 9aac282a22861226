// Registers the passes, calls and alert of stack deploys and expiries.

import type { PassBasics, Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { RollbackDeps } from "../services/image.ts";
import type { NodeReports } from "./unreachable.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { DeployPass } from "./rollout/deploy-pass.ts";
import { CredentialsPass } from "./credentials-pass.ts";
import { ExpiryPass } from "./expiry/pass.ts";
import { DeletionPass } from "./expiry/deletion-pass.ts";
import type { Store } from "../../persistence/store/store.ts";
import { type Audit, auditExpiries } from "./expiry-audit.ts";
import { type StackDeps, deployStack, removeStack, cancelDeployment } from "./requests/stacks.ts";
import { watchDeployment } from "./requests/watch.ts";
import { asHandler, paged } from "../../mechanisms/calls/handlers.ts";
import { exportRelease } from "./releases/export.ts";
import { stackImages } from "./releases/stack-images.ts";
import { ReleasePass } from "./releases/pass.ts";
import { getStackVersions } from "./releases/stored-files.ts";
import { postponeExpiry } from "../services/ownership/stack-expiry.ts";
import { getStackVariables, setStackVariables } from "./variables/calls.ts";
import { removerOf } from "../services/trash/copies.ts";
import { TrashedStackPass } from "./trash/pass.ts";
import { listStackVolumes } from "./volumes.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { deployFailed } from "../../../proto/model/monitoring/conditions.ts";
import { deploymentOf } from "./deployments.ts";
import type { Operations } from "../../operations/blockers.ts";
import { deploys } from "./rollout/operations.ts";
import { setStackProtection } from "./protection.ts";
import { SnapshotPass } from "./data/snapshots.ts";

export function passes(deps: PassBasics & RollbackDeps & NodeReports): StagedPasses {
  const { newId } = deps;
  return {
    // A deploy stores its registry credentials once, and the services need them before their tasks are created.
    deploys: [new DeployPass(newId, deps), new CredentialsPass(newId)],
    releases: [new ReleasePass(newId), new SnapshotPass()],
    expiry: [new ExpiryPass(newId), new DeletionPass(newId)],
    cleanup: [new TrashedStackPass()],
  };
}

export function workers(deps: { readonly store: Store; readonly audit?: Audit | undefined }): readonly Worker[] {
  return [(signal) => auditExpiries(deps, signal)];
}

export function handlers(deps: StackDeps): FeatureHandlers {
  const { store } = deps;
  return {
    deployStack: (requests, context) => deployStack(deps, requests, context),
    removeStack: (request, context) => removeStack(deps, request, context),
    cancelDeployment: (request, context) => cancelDeployment(deps, request, context),
    watchDeployment: (request, { signal }) => watchDeployment(store, request, signal),
    getStackVersions: asHandler((request) => getStackVersions(store.view(), request)),
    exportRelease: paged(deps.clock, (request) => exportRelease(deps, store.view(), request)),
    getStackImages: asHandler((request) => stackImages(store.view(), request)),
    getStackVariables: asHandler((request) => getStackVariables(store.view(), request)),
    setStackVariables: (request, context) =>
      store.update((tx) => setStackVariables(tx, request, { ...deps, ...removerOf(deps, context) })).then(() => ({})),
    postponeExpiry: ({ stack }) => store.update((tx) => postponeExpiry(tx, stack)).then(() => ({})),
    setStackProtection: (request) => store.update((tx) => setStackProtection(tx, request)).then(() => ({})),
    listStackVolumes: paged(deps.clock, (request) => listStackVolumes(store.view(), request)),
  };
}

export const operations: Operations = [deploys];

export const alerts: readonly AlertCheck[] = [
  {
    event: "update-failed",
    objectType: "stack",
    find: (view, stack) => deployFailed(deploymentOf(view, { stack, requestId: "" })),
  },
];
