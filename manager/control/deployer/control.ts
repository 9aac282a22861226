// The cluster API as a deployer may use it. Its writes go through a guarded store. A request for an existing object is
// also checked before its handler runs, because the handler's other errors can reveal what the object contains.

import type { WarningText } from "../../../proto/base/warning.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import type { FileRequest } from "../../../proto/gen/files.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { unrestrictedCall } from "../../../proto/model/users/calls.ts";
import { requireGrant } from "../../../proto/model/users/grants.ts";
import { denied, ownsStack, requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { intercept } from "../../../proto/rpc/intercept.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { type ControlDeps, createControl } from "../create-control.ts";
import { findNetwork } from "../../lifecycle/networks/networks.ts";
import { type PlanDeps, planService } from "../../features/simulation/plan.ts";
import { findRoute } from "../../lifecycle/routes/maintenance-mode.ts";
import { findFile } from "../../mechanisms/secret-store/stored.ts";
import { fileKindName } from "../../mechanisms/validation/secrets.ts";
import { findService } from "../../lifecycle/services/services.ts";
import { copyFiles, portForward } from "../../features/streams/copy-forward.ts";
import { type ExecDeps, exec } from "../../features/streams/exec.ts";
import { logs } from "../../features/streams/logs.ts";
import { cancelOperation, noSuchOperation } from "../../lifecycle/volumes/cancel.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { servicesOn } from "../../mechanisms/volumes/replicas/desired.ts";
import { conversionsOf } from "../../mechanisms/volumes/conversion/requests.ts";
import { growthsOf } from "../../mechanisms/volumes/replicas/growth.ts";
import { Scope } from "../../lifecycle/users/scope/scope.ts";
import { scopedStore } from "../../lifecycle/users/scope/scoped-view.ts";
import { accessOf, ownBackups } from "./backups.ts";
import { confine } from "./confine.ts";
import { checkWrites, guardedStore } from "./guard.ts";
import { admitSchedules } from "./quotas/backups.ts";
import { type Labelled, Review, stackOf } from "./review.ts";
import { checkNotFromDocker, deployOwnStack } from "./stack.ts";
import { checkEarlierData, checkExec, logAccess, ownCapsules } from "./streams.ts";
import { ownTrash } from "./trash.ts";
import { ownVolumes } from "./volumes.ts";
import { type RunDeps, runService } from "../../features/one-off/handlers.ts";
import { operationHandlers } from "../../control/operations.ts";
import { scopedOperations } from "../scope/operations.ts";
import { protectingStore } from "./protection.ts";
import { requireUnprotected } from "../../mechanisms/calls/protected-stacks.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";

/** `typedNames` are the protected stacks that the user has confirmed for this call. */
export function deployerControl(
  given: ControlDeps,
  user: NormalizedUser,
  typedNames: readonly string[] = [],
): ClusterControl {
  const unguarded = { ...given, store: protectingStore(given.store, typedNames) };
  const deps = { ...unguarded, store: guardedStore(unguarded.store, user) };
  const control = createControl(deps);
  const view = deps.store.view();
  // Requests are resolved here, so that a hidden object answers as a missing one.
  const lookups = { ...deps, store: scopedStore(deps.store, new Scope(view, user)) };
  const seen = lookups.store.view();
  const own = <T extends { readonly spec: Labelled }>(object: T): T => {
    requireStack(user, stackOf(object.spec));
    return object;
  };
  const service = (ref: string): NormalizedService => own(findService(seen, ref));
  const file = <R extends FileRequest>(request: R): R => ({
    ...request,
    ref: own(findFile(seen, fileKindName(request.kind), request.ref)).id,
  });
  const stack = <R extends { readonly stack: string }>(request: R): R => {
    requireStack(user, request.stack);
    return request;
  };
  // A removal first stores copies for the trash, so it is rejected before them, and not only in its last transaction.
  const checkRemoval = (name: string | undefined, what: string): void =>
    requireUnprotected(view, { stack: name ?? "", what: `removing ${what}` }, typedNames);
  const confined = async <Response extends { readonly warnings: readonly WarningText[] }>(
    { before, spec }: { readonly spec: ServiceSpec | undefined; readonly before?: NormalizedService | undefined },
    { signal }: CallContext,
    handle: (spec: ServiceSpec | undefined, admitted: ClusterControl) => Promise<Response>,
  ): Promise<Response> => {
    const result = confine(spec, { view, user, before: before?.spec });
    const admit = await admitSchedules({ deps, user }, [result.spec], signal);
    const admitted = admit && createControl({ ...deps, store: guardedStore(unguarded.store, user, admit) });
    const response = await handle(result.spec, admitted ?? control);
    return { ...response, warnings: [...result.warnings, ...response.warnings] };
  };
  const admitPlan: PlanDeps["admitPlan"] = (tx) => checkWrites(tx, user, tx.eventsSince(0));
  const backups = ownBackups(unguarded, user);
  const entering: ExecDeps = { ...lookups, admitExec: (task, open) => checkExec(new Review(view, user), task, open) };
  const operations = scopedOperations(deps.operations, new Scope(view, user));
  const handlers: ClusterControl = {
    ...intercept(ControlService, () => {
      throw unrestrictedCall(user);
    }),
    createService: async (request, context) => {
      checkNotFromDocker(user, request.halted);
      return confined(request, context, (spec, admitted) => admitted.createService({ ...request, spec }, context));
    },
    updateService: async (request, context) => {
      const before = service(request.id);
      const requested = request.rollbackTo === undefined ? request.spec : undefined;
      return confined({ before, spec: requested }, context, (spec, admitted) =>
        admitted.updateService({ ...request, id: before.id, spec }, context),
      );
    },
    planService: async (request, context) => {
      const before = request.id === "" ? undefined : service(request.id);
      return confined({ before, spec: request.rollbackTo === undefined ? request.spec : undefined }, context, (spec) =>
        planService({ ...deps, admitPlan }, { ...request, id: before?.id ?? "", spec }, context),
      );
    },
    removeService: async (request, context) => {
      // A failed `service create` must leave nothing behind, even in a protected stack.
      const removing =
        request.undoesCreate === true ? createControl({ ...given, store: guardedStore(given.store, user) }) : control;
      const { id, spec } = service(request.ref);
      if (removing === control && !isOneOff(spec)) checkRemoval(stackOf(spec), `service ${spec.name}`);
      return removing.removeService({ ...request, ref: id }, context);
    },
    runService: async (request, context) => {
      const { id, spec } = service(request.ref);
      const before = { ...spec, dockerForm: undefined };
      const confineRun: RunDeps["confineRun"] = (job) => confine(job, { view, user, before }).spec;
      if (request.earlier !== undefined) checkEarlierData(new Review(view, user), spec);
      return runService(
        { ...deps, confineRun, backupAccess: accessOf(unguarded, user) },
        { ...request, ref: id },
        context,
      );
    },
    async *watchRun(request, context) {
      const job = seen.services.get(request.ref);
      if (job !== undefined) own(job);
      yield* control.watchRun(job === undefined ? { ...request, ref: "" } : request, context);
    },
    steerUpdate: async (request, context) => control.steerUpdate({ ...request, ref: service(request.ref).id }, context),
    setRouteMaintenance: async (request, context) => {
      findRoute(seen, request.ref);
      return control.setRouteMaintenance(request, context);
    },

    ...ownVolumes(unguarded, user),
    ...backups,
    ...ownTrash(unguarded, user),
    watchBackup: ({ ref }, context) => {
      const isIn = (state: ReadTx): boolean =>
        (state.backupStates.get(ref) ?? state.volumeRestores.get(ref)) !== undefined;
      return backups.watchBackup({ ref: isIn(view) && !isIn(seen) ? "" : ref }, context);
    },
    cancelVolumeOperation: cancelOwnGrowth(unguarded, user),
    cancelOperation: operationHandlers({ ...deps, operations }, () => handlers).cancelOperation,

    createNetwork: control.createNetwork,
    removeNetwork: async ({ ref }, context) => control.removeNetwork({ ref: own(findNetwork(seen, ref)).id }, context),

    createFile: control.createFile,
    updateFile: async (request, context) => control.updateFile(file(request), context),
    setFile: async (request, context) => control.setFile(file(request), context),
    removeFile: async (request, context) => {
      const noun = fileKindName(request.kind);
      const { id, spec } = own(findFile(seen, noun, request.ref));
      checkRemoval(stackOf(spec), `${noun} ${spec.name}`);
      return control.removeFile({ ...request, ref: id }, context);
    },

    deployStack: (requests, context) => deployOwnStack({ deps, user }, requests, context),
    async *replicateFiles(request, context) {
      yield* control.replicateFiles(stack(request), context);
    },
    removeStack: async (request, context) => {
      checkRemoval(stack(request).stack, "it");
      return control.removeStack(request, context);
    },
    cancelDeployment: async (request, context) => control.cancelDeployment(stack(request), context),
    getStackVersions: async (request, context) => control.getStackVersions(stack(request), context),
    async *exportRelease(request, context) {
      yield* control.exportRelease(stack(request), context);
    },
    planDataRollback: async (request, context) => control.planDataRollback(stack(request), context),
    getStackImages: async (request, context) => {
      const grant = { kind: "images-from", value: request.stack } as const;
      if (!ownsStack(user, request.stack)) requireGrant(user, `deploy the images of stack ${request.stack}`, grant);
      return control.getStackImages(request, context);
    },
    getStackVariables: async (request, context) => {
      const { from } = stack(request);
      if (from !== "" && !ownsStack(user, from))
        requireGrant(user, `copy the variables of stack ${from}`, { kind: "env-from", value: from });
      return control.getStackVariables(request, context);
    },
    setStackVariables: async (request, context) => control.setStackVariables(stack(request), context),
    postponeExpiry: async (request, context) => control.postponeExpiry(stack(request), context),
    setStackProtection: async (request, context) => control.setStackProtection(stack(request), context),

    logs: (request, context) => logs({ ...lookups, logAccess: logAccess(view, user) }, request, context),
    capsules: (request, context) => ownCapsules({ deps: lookups, view, user }, request, context),
    exec: (frames, context) => exec(entering, frames, context),
    portForward: (frames, context) => portForward(entering, frames, context),
    copyFiles: (frames, context) => copyFiles(entering, frames, context),
  };
  return handlers;
}

/**
 * Lets a deployer cancel the growths and conversions that only their own services request, because cancelling rolls
 * those services back. `deps.store` is unguarded, because the user is checked in the transaction.
 */
function cancelOwnGrowth(deps: ControlDeps, user: NormalizedUser): ClusterControl["cancelVolumeOperation"] {
  const admitGrowth = (view: ReadTx, home: NormalizedVolumeCopy): void => {
    const services = servicesOn(view, home);
    const others = services.filter(({ spec }) => !ownsStack(user, stackOf(spec)));
    const isForOthers = others.some(
      (other) =>
        growthsOf(view, other).some((growth) => growth.home.id === home.id) ||
        conversionsOf(view, other).some(({ copy }) => copy.id === home.id),
    );
    if (isForOthers || others.length === services.length)
      throw denied(
        user,
        `may not cancel a growth of volume ${home.name} from outside their stacks: that requires the admin role`,
      );
  };
  return async (request, { signal }) => {
    if (request.kind !== "growth" && request.kind !== "conversion")
      throw denied(user, "may not cancel a move or a failover: that requires the admin role");
    if (!new Scope(deps.store.view(), user).seesVolume(request.volume)) throw noSuchOperation(request.volume);
    return cancelOperation({ ...deps, admitGrowth }, request, signal);
  };
}
