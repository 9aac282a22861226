// The operations that the client package offers to scripts, with their types. Their names and requests must stay stable.

export { addNode } from "./node/add/add.ts";
export type { AddNodeProgress, AddNodeRequest, AddNodeStep, AddedNode } from "./node/add/request.ts";
export { listOperations } from "../queries/operations.ts";
export type { Problem } from "../queries/status/problem.ts";
export { type ClusterStatus, clusterStatus } from "../queries/status/status.ts";
export { type DrainProgress, type DrainRequest, drainNodes, planDrain } from "./node/drain.ts";
export { type NodeUpdate, updateNode } from "./node/update.ts";
export { type OperationCancellation, cancelOperation } from "./operation/cancel.ts";
export type { OperationProgress } from "./operation/follow.ts";
export { type OperationWait, waitForOperations } from "./operation/wait.ts";
export { type StackPromoteRequest, planPromoteStack, promoteStack } from "./promotion/promote.ts";
export { listReleases } from "../queries/releases.ts";
export {
  type StackRollbackPlan,
  type StackRollbackRequest,
  planRollbackStack,
  rollbackStack,
} from "./release/rollback.ts";
export { setRouteMaintenance } from "./route/maintenance-mode.ts";
export type { ServiceProgress } from "./service/change.ts";
export { type SteerRequest, rebalanceServices, removeService, steerUpdate } from "./service/control.ts";
export { type CreateRequest, createService, planCreateService } from "./service/create.ts";
export type { ImageKept } from "./service/images.ts";
export type { TaskPlan } from "./service/plan.ts";
export { type RollbackRequest, planRollbackService, rollbackService } from "./service/rollback.ts";
export { type ScaleRequest, scaleService } from "./service/scale.ts";
export { type UpdateRequest, planUpdateService, updateService } from "./service/update.ts";
export { type RecallRequest, recallProject } from "./settings/recall.ts";
export { type StackDeployRequest, deployStack, planStack } from "./stack/deploy.ts";
export { cancelDeploy, removeStack } from "./stack/stop.ts";
export { type StackVersions, stackVersions } from "./stack/versions.ts";
export { type StackEvent, type StackResult, waitForStack } from "./stack/wait.ts";
export type { ClusterRecoveryProgress, ClusterRecoveryRequest } from "./system/recover-request.ts";
export { recoverCluster } from "./system/recover.ts";
export {
  type ClusterRestoreProgress,
  type ClusterRestoreRequest,
  applyClusterRestore,
  clusterRestoreStatus,
  restoreCluster,
} from "./system/restore.ts";
export { listTrash } from "../queries/trash.ts";
export { type TrashPurgeRequest, purgeTrash } from "./trash/purge.ts";
export { type TrashRestoreProgress, type TrashRestoreRequest, restoreFromTrash } from "./trash/restore.ts";
export { type ProjectRequest, findProject } from "./up/find.ts";
export {
  type StackVariablesPlan,
  type StackVariablesRequest,
  type StackVariablesResult,
  changeStackVariables,
  listStackVariables,
  planStackVariables,
  removeStackVariables,
} from "./variables/change.ts";
export { parseDotEnv } from "./variables/dot-env.ts";
export { type BackupRequest as VolumeBackupRequest, type JobProgress, backupVolume } from "./volume/backup.ts";
export { type FailoverProgress, type FailoverRequest, failoverVolume } from "./volume/failover.ts";
export { type MoveProgress, type MoveRequest, moveVolume } from "./volume/move.ts";
export { type RestoreProgress, type RestoreRequest, restoreVolume } from "./volume/restore.ts";
