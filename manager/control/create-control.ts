// Assembles the handlers into the cluster API. Reads use the last committed state, and writes resolve once durable.

import { defined } from "../../proto/base/assert.ts";
import { NodeRole } from "../../proto/gen/specs.ts";
import type { RecordSink } from "../../proto/model/redis/sink.ts";
import type { QuotaUse } from "../../proto/gen/users.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import type { BeforeDemotion } from "../lifecycle/nodes/members.ts";
import { setRouteMaintenance } from "../lifecycle/routes/maintenance.ts";
import { unlockKeyStatus } from "../lifecycle/cluster/unlock-key.ts";
import { type ListRoutesDeps, listRoutes } from "../mechanisms/routing/list.ts";
import { backupHandlers } from "../features/volume-backups/handlers.ts";
import type { BackupDeps } from "../features/volume-backups/types.ts";
import type { ClusterControl } from "../mechanisms/calls/cluster-control.ts";
import { capsules } from "../features/streams/capsules.ts";
import { type ClusterDeps, getCluster, updateCluster } from "../lifecycle/cluster/cluster.ts";
import { NetworkDoctor } from "../features/network-doctor/doctor.ts";
import { copyFiles, portForward } from "../features/streams/copy-forward.ts";
import { dialNode } from "../features/streams/dial-node.ts";
import { exec } from "../features/streams/exec.ts";
import { getFile, listFiles } from "../lifecycle/secrets/read.ts";
import { createFile, removeFile, setFile, updateFile } from "../lifecycle/secrets/write.ts";
import { logs } from "../features/streams/logs.ts";
import {
  createNetwork,
  getNetwork,
  listNetworks,
  pruneNetworks,
  removeNetwork,
} from "../lifecycle/networks/networks.ts";
import { tunnelStatus } from "../lifecycle/networks/tunnel.ts";
import { createJoinToken, listJoinTokens, revokeJoinToken } from "../lifecycle/nodes/join-tokens.ts";
import {
  type NodeDeps,
  findNode,
  getNode,
  listNodes,
  planNodeUpdate,
  removeNode,
  updateNode,
} from "../lifecycle/nodes/nodes.ts";
import {
  type ServiceDeps,
  createService,
  findService,
  listRevisions,
  listServices,
  removeService,
} from "../lifecycle/services/services.ts";
import { yieldBetweenPages } from "../../proto/rpc/pages.ts";
import type { ReplicateFilesRequest } from "../../proto/gen/control.ts";
import { isHostPath } from "../../proto/model/volume/host-path.ts";
import { type PlanDrainDeps, planDrain } from "../features/simulation/drain.ts";
import { type PlanDeps, planService } from "../features/simulation/plan.ts";
import { rebalance } from "../lifecycle/services/rebalance.ts";
import { setRedis } from "../lifecycle/cluster/redis-setting.ts";
import { type SendImageDeps, sendImage } from "../features/image-transfers/send-image.ts";
import { listRegistryLogins, removeRegistryLogin, setRegistryLogin } from "../lifecycle/registries/credentials.ts";
import { applyRestore, restoreStatus } from "../lifecycle/nodes/restore-hold.ts";
import { getStackVersions } from "../lifecycle/stacks/stored-files.ts";
import { postponeExpiry } from "../lifecycle/services/ownership/stack-expiry.ts";
import { type StackDeps, cancelDeployment, deployStack, removeStack } from "../lifecycle/stacks/requests/stacks.ts";
import { watchDeployment } from "../lifecycle/stacks/requests/watch.ts";
import { stats } from "../features/stats/stats.ts";
import { steerUpdate } from "../lifecycle/services/steer-update.ts";
import { getTask, listTasks } from "../lifecycle/services/tasks.ts";
import { undoChange } from "../lifecycle/services/undo.ts";
import { updateService } from "../lifecycle/services/update-service.ts";
import { type CredentialDeps, createUser, rotateUser } from "../lifecycle/users/credentials.ts";
import { currentUser, listUsers, removeUser, resolveUser, updateUser } from "../lifecycle/users/users.ts";
import { failoverVolume } from "../lifecycle/volumes/failover/failover.ts";
import { failoverProgress } from "../lifecycle/volumes/failover/progress.ts";
import { forgetVolume } from "../lifecycle/volumes/forget.ts";
import { listClusterVolumes } from "../lifecycle/volumes/list.ts";
import { cancelVolumeMove, moveVolume } from "../lifecycle/volumes/move.ts";
import { cancelOperation } from "../lifecycle/volumes/cancel.ts";
import { pendingOperations } from "../lifecycle/volumes/operations.ts";
import { removeStackVolume } from "../lifecycle/volumes/remove.ts";
import { listStackVolumes } from "../lifecycle/stacks/volumes.ts";
import { useVolume } from "../lifecycle/volumes/use.ts";
import { watch } from "../features/streams/watch.ts";
import { getRouteCa, retryCertificate } from "../features/certificates/handlers.ts";
import { certifySignIn, signIn, signOut } from "../lifecycle/users/sign-ins.ts";
import { setSso, ssoStatus } from "../lifecycle/users/sso.ts";
import { rotateUserCa } from "../lifecycle/users/user-ca.ts";
import { type WebhookDeps, listWebhooks, removeWebhook, setWebhook, testWebhook } from "../features/alerts/webhooks.ts";
import { type WhyDeps, why } from "../features/why/why.ts";
import { recoveryStatus, resumeRecovery } from "../features/state-backup/recovery/status.ts";
import { type RunDeps, runService, watchRun } from "../features/one-off/handlers.ts";
import { usePath } from "../lifecycle/volumes/use-path.ts";
import type { TaskStreams } from "../mechanisms/calls/query-nodes.ts";
import { operationHandlers } from "./operations.ts";
import type { Operations } from "../operations/blockers.ts";

export interface ControlDeps
  extends
    ClusterDeps,
    NodeDeps,
    ServiceDeps,
    RunDeps,
    WhyDeps,
    PlanDeps,
    PlanDrainDeps,
    WebhookDeps,
    BackupDeps,
    SendImageDeps,
    CredentialDeps {
  /** These are built on the control layer, so the leader supplies them. */
  readonly checks?: Pick<ClusterControl, "listAlerts" | "checkImages">;
  readonly getQuotaUse?: (deps: BackupDeps, ...call: Parameters<ClusterControl["getQuotaUse"]>) => Promise<QuotaUse>;
  readonly maintenance?: Pick<ClusterControl, "startUpgrade" | "endMaintenance" | "getMaintenance">;
  readonly checkAvailable?: NonNullable<StackDeps["checkAvailable"]>;
  readonly whatIf?: ClusterControl["whatIf"];
  readonly startReboot?: ClusterControl["startReboot"];
  readonly beforeDemotion?: BeforeDemotion;
  readonly readiness?: Pick<ClusterControl, "checkCluster" | "acceptRisk" | "setMonitoring">;
  /** Absent if no node reports its images. */
  readonly replicateFiles?: (request: ReplicateFilesRequest, signal: AbortSignal) => Promise<boolean>;
  /** This node's connection to the cluster's Redis. */
  readonly redis?: RecordSink | undefined;
  readonly operations: Operations;
  readonly streams: TaskStreams;
  readonly routers?: ListRoutesDeps["routers"];
}

/** Wraps a synchronous read as a handler, turning exceptions into rejections. */
function asHandler<Request, Response>(
  read: (request: Request, context: CallContext) => Response,
): (request: Request, context: CallContext) => Promise<Response> {
  return (request, context) => Promise.try(() => read(request, context));
}

export function createControl(deps: ControlDeps): ClusterControl {
  const { clock, store } = deps;
  const paged =
    <Request, Page>(list: (request: Request) => Iterable<Page>) =>
    (request: Request, { signal }: CallContext): AsyncIterable<Page> =>
      yieldBetweenPages(list(request), { clock, signal });
  const doctor = new NetworkDoctor(deps);
  const control: ClusterControl = {
    getCluster: asHandler((_request, context) => getCluster(deps, context)),
    setRedis: (request, { signal }) => setRedis(deps, request, signal),
    updateCluster: (request, context) => updateCluster(deps, request, context),
    getUnlockKey: asHandler(() => unlockKeyStatus(store.view(), deps.members())),
    getRestore: asHandler(() => restoreStatus(store.view())),
    applyRestore: () => applyRestore(store),
    getRecovery: asHandler(() => recoveryStatus(store.view())),
    resumeRecovery: (request) => store.update((tx) => resumeRecovery(tx, request)),
    startUpgrade: async (request, context) => defined(deps.maintenance, "maintenance").startUpgrade(request, context),
    startReboot: async (request, context) => defined(deps.startReboot, "reboots")(request, context),
    endMaintenance: async (request, context) =>
      defined(deps.maintenance, "maintenance").endMaintenance(request, context),
    getMaintenance: async (request, context) =>
      defined(deps.maintenance, "maintenance").getMaintenance(request, context),

    createUser: (request) => createUser(deps, request),
    listUsers: paged(() => listUsers(store.view())),
    getUser: asHandler(({ ref }) => resolveUser(store.view(), ref)),
    getCurrentUser: asHandler((_request, context) => currentUser(context)),
    getQuotaUse: (request, context) => defined(deps.getQuotaUse, "getQuotaUse")(deps, request, context),
    updateUser: (request) => updateUser(store, request),
    rotateUser: (request, context) => rotateUser(deps, request, context),
    rotateUserCa: (_request, context) => rotateUserCa(deps, context),
    removeUser: ({ ref }) => removeUser(store, ref),
    setSso: (request) => setSso(deps, request),
    getSso: asHandler(() => ssoStatus(store.view())),
    signIn: (request, context) => signIn(deps, request, context),
    certifySignIn: (request, context) => certifySignIn(deps, request, context),
    signOut: (request, context) => signOut(deps, request, context),

    listAlerts: (request, context) => defined(deps.checks, "the checks").listAlerts(request, context),
    checkCluster: (request, context) => defined(deps.readiness, "readiness").checkCluster(request, context),
    acceptRisk: (request, context) => defined(deps.readiness, "readiness").acceptRisk(request, context),
    setMonitoring: (request, context) => defined(deps.readiness, "readiness").setMonitoring(request, context),
    setWebhook: (request, context) => setWebhook(deps, request, context),
    listWebhooks: asHandler((_request, context) => listWebhooks(store.view(), context)),
    testWebhook: ({ ref }, { signal }) => testWebhook(deps, ref, signal),
    removeWebhook: ({ ref }) => removeWebhook(deps, ref),

    listNodes: paged((request) => listNodes(deps, request, doctor.warnings())),
    getNode: asHandler(({ ref }) => getNode(deps, ref)),
    updateNode: async (request, { signal }) => {
      if (request.spec?.role === NodeRole.WORKER)
        await deps.beforeDemotion?.(findNode(deps.store.view(), request.id).id, signal);
      return updateNode(deps, request);
    },
    removeNode: (request) => removeNode(deps, request),

    createJoinToken: (request, context) => createJoinToken(deps, request, context),
    listJoinTokens: asHandler((_request, context) => listJoinTokens(deps, context)),
    revokeJoinToken: ({ ref }) => revokeJoinToken(deps, ref),

    listClusterVolumes: (request, { signal }) => listClusterVolumes(deps, request, signal),
    useVolume: (request, { signal }) =>
      isHostPath(request.name) ? usePath(deps, request, signal) : store.update((tx) => useVolume(tx, request)),
    listStackVolumes: paged((request) => listStackVolumes(store.view(), request)),
    removeStackVolume: (request, { signal }) => removeStackVolume(deps, request, signal),
    forgetVolume: (request) => store.update((tx) => forgetVolume(tx, request)),
    failoverVolume: (request) => store.update((tx) => failoverVolume(tx, request)),
    getFailover: asHandler((request) => failoverProgress(store.view(), request)),
    listVolumeOperations: asHandler(() => ({ operations: pendingOperations(store.view()) })),
    cancelVolumeOperation: (request, { signal }) => cancelOperation(deps, request, signal),
    moveVolume: (request, { signal }) => moveVolume(deps, request, signal),
    cancelVolumeMove: (request) => store.update((tx) => cancelVolumeMove(tx, request)),

    ...backupHandlers(deps),
    ...operationHandlers(deps, () => control),

    createNetwork: (request) => createNetwork(deps, request),
    listNetworks: paged((request) => listNetworks(store.view(), request)),
    getNetwork: asHandler(({ ref }) => getNetwork(store.view(), ref)),
    removeNetwork: ({ ref }) => removeNetwork(deps, ref),
    pruneNetworks: (request) => pruneNetworks(deps, request),
    getTunnel: asHandler(() => tunnelStatus(store.view(), deps)),
    networkDoctor: (_request, { signal }) => doctor.examine(signal),

    createService: (request, context) => createService(deps, request, context),
    listServices: paged((request) => listServices(store.view(), request)),
    checkImages: (request, context) => defined(deps.checks, "the checks").checkImages(request, context),
    getService: asHandler(({ ref }) => findService(store.view(), ref)),
    updateService: (request, context) => (request.undo ? undoChange : updateService)(deps, request, context),
    removeService: (request) => removeService(deps, request),
    runService: (request, context) => runService(deps, request, context),
    watchRun: (request, context) => watchRun(deps, request, context),
    steerUpdate: (request) => steerUpdate(deps, request),
    listRevisions: paged((request) => listRevisions(store.view(), request)),
    listRoutes: paged((request) => listRoutes(deps, request)),
    getRouteCa: asHandler(() => getRouteCa(store.view())),
    setRouteMaintenance: (request) => setRouteMaintenance(store, request),
    retryCertificate: (request) => retryCertificate(store, request),

    deployStack: (requests, context) => deployStack(deps, requests, context),
    removeStack: (request, context) => removeStack(deps, request, context),
    cancelDeployment: (request, context) => cancelDeployment(deps, request, context),
    getStackVersions: (request) => Promise.try(() => getStackVersions(deps.store.view(), request)),
    postponeExpiry: ({ stack }) => deps.store.update((tx) => postponeExpiry(tx, stack)).then(() => ({})),
    watchDeployment: (request, { signal }) => watchDeployment(store, request, signal),

    listTasks: paged((request) => listTasks(store.view(), request)),
    getTask: asHandler((request) => getTask(store.view(), request)),
    why: (request, context) => why(deps, request, context),
    capsules: (request, context) => capsules(deps, request, context),
    stats: (request, context) => stats(deps, request, context),
    rebalance: (request, context) => rebalance(deps, request, context),
    async *replicateFiles(request, { signal }) {
      yield { found: (await deps.replicateFiles?.(request, signal)) ?? false };
    },
    sendImage: (request, context) => sendImage(deps, request, context),
    planNodeUpdate: asHandler((request) => planNodeUpdate(deps, request)),
    whatIf: (request, context) => defined(deps.whatIf, "whatIf")(request, context),
    planDrain: (request, context) => planDrain(deps, request, context),
    planService: (request, context) => planService(deps, request, context),

    setRegistryLogin: (request, context) => setRegistryLogin(deps, request, context),
    listRegistryLogins: (request, context) =>
      yieldBetweenPages(listRegistryLogins(store.view(), request, context), { clock, signal: context.signal }),
    removeRegistryLogin: ({ ref }) => removeRegistryLogin(deps, ref),

    createFile: (request) => createFile(deps, request),
    listFiles: paged((request) => listFiles(store.view(), request)),
    getFile: asHandler((request) => getFile(store.view(), request)),
    updateFile: (request) => updateFile(deps, request),
    setFile: (request, context) => setFile(deps, request, context),
    removeFile: (request) => removeFile(deps, request),

    watch: (request, context) => watch(deps, request, context),
    logs: (request, context) => logs(deps, request, context),
    dialNode: (requests, context) => dialNode(deps, requests, context),
    exec: (requests, context) => exec(deps, requests, context),
    portForward: (requests, context) => portForward(deps, requests, context),
    copyFiles: (requests, context) => copyFiles(deps, requests, context),
  };
  return control;
}
