// Assembles the handlers into the cluster API. Reads use the last committed state, and writes resolve once durable.

import { defined } from "../../proto/base/assert.ts";
import { NodeRole } from "../../proto/gen/specs.ts";
import type { RecordSink } from "../../proto/model/redis/sink.ts";
import type { QuotaUse } from "../../proto/gen/users.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import type { BeforeDemotion } from "./nodes/members.ts";
import { setRouteMaintenance } from "./routes/maintenance.ts";
import { unlockKeyStatus } from "./unlock-key.ts";
import { type ListRoutesDeps, listRoutes } from "../routing/list.ts";
import { backupHandlers } from "./backups/handlers.ts";
import type { BackupDeps } from "./backups/types.ts";
import type { ClusterControl } from "./cluster-control.ts";
import { capsules } from "./capsules.ts";
import { type ClusterDeps, getCluster, updateCluster } from "./cluster.ts";
import { NetworkDoctor } from "./doctor/doctor.ts";
import { copyFiles, portForward } from "./streams/copy-forward.ts";
import { dialNode } from "./streams/dial-node.ts";
import { exec } from "./streams/exec.ts";
import { getFile, listFiles } from "./secrets/read.ts";
import { createFile, removeFile, setFile, updateFile } from "./secrets/write.ts";
import { logs } from "./streams/logs.ts";
import { createNetwork, getNetwork, listNetworks, pruneNetworks, removeNetwork } from "./networks/networks.ts";
import { tunnelStatus } from "./networks/tunnel.ts";
import { createJoinToken, listJoinTokens, revokeJoinToken } from "./nodes/join-tokens.ts";
import { type NodeDeps, findNode, getNode, listNodes, planNodeUpdate, removeNode, updateNode } from "./nodes/nodes.ts";
import {
  type ServiceDeps,
  createService,
  findService,
  listRevisions,
  listServices,
  removeService,
} from "./services/services.ts";
import { yieldBetweenPages } from "../../proto/rpc/pages.ts";
import type { ReplicateFilesRequest } from "../../proto/gen/control.ts";
import { isHostPath } from "../../proto/model/volume/host-path.ts";
import { type PlanDrainDeps, planDrain } from "./plan/drain.ts";
import { type PlanDeps, planService } from "./plan/plan.ts";
import { rebalance } from "./services/rebalance.ts";
import { setRedis } from "./redis-setting.ts";
import { type SendImageDeps, sendImage } from "./images/send-image.ts";
import { listRegistryLogins, removeRegistryLogin, setRegistryLogin } from "./images/registry-credentials.ts";
import { applyRestore, restoreStatus } from "./restore.ts";
import { getStackVersions } from "./stack/versions.ts";
import { postponeExpiry } from "./stack/expiry.ts";
import { type StackDeps, cancelDeployment, deployStack, removeStack } from "./stack/stacks.ts";
import { watchDeployment } from "./stack/watch.ts";
import { stats } from "./stats/stats.ts";
import { steerUpdate } from "./services/steer-update.ts";
import { getTask, listTasks } from "./tasks.ts";
import { undoChange } from "./services/undo.ts";
import { updateService } from "./services/update-service.ts";
import { type CredentialDeps, createUser, rotateUser } from "./users/credentials.ts";
import { currentUser, listUsers, removeUser, resolveUser, updateUser } from "./users/users.ts";
import { failoverVolume } from "./volumes/failover/failover.ts";
import { failoverProgress } from "./volumes/failover/progress.ts";
import { forgetVolume } from "./volumes/forget.ts";
import { listClusterVolumes } from "./volumes/list.ts";
import { cancelVolumeMove, moveVolume } from "./volumes/move.ts";
import { cancelOperation } from "./volumes/cancel.ts";
import { pendingOperations } from "./volumes/operations.ts";
import { removeStackVolume } from "./volumes/remove.ts";
import { listStackVolumes } from "./volumes/stack-volumes.ts";
import { useVolume } from "./volumes/use.ts";
import { watch } from "./streams/watch.ts";
import { getRouteCa, retryCertificate } from "./certificates.ts";
import { certifySignIn, signIn, signOut } from "./users/sign-ins.ts";
import { setSso, ssoStatus } from "./users/sso.ts";
import { rotateUserCa } from "./users/user-ca.ts";
import { type WebhookDeps, listWebhooks, removeWebhook, setWebhook, testWebhook } from "./webhooks.ts";
import { type WhyDeps, why } from "./why/why.ts";
import { recoveryStatus, resumeRecovery } from "./recovery.ts";
import { type RunDeps, runService, watchRun } from "./one-off/handlers.ts";
import { usePath } from "./volumes/use-path.ts";
import type { TaskStreams } from "./nodes/query-nodes.ts";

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
  return {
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
}
