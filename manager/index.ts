// The manager's public exports: what the daemon needs to run a manager and call its API.

export type { GroupManager, GroupManagerOptions, GroupManagers, JoinGroupRequest, ManagerState } from "./app/types.ts";
export type { AcmeHttp } from "./features/certificates/acme.ts";
export type { PostWebhook } from "./features/alerts/sender.ts";
export type { ExchangeNonce } from "./mechanisms/ca/tunnel-probe.ts";
export type { BootstrapRequest, BootstrapResult } from "./lifecycle/membership/bootstrap.ts";
export type { ClusterControl } from "./mechanisms/calls/cluster-control.ts";
export { fetchClusterState, openBackupImages } from "./features/state-backup/from-repository.ts";
export { loadLastCopies } from "./features/image-transfers/earlier-backups.ts";
export { openFetchedState, planRecovery } from "./features/state-backup/recovery/plan.ts";
export { Manager } from "./app/manager.ts";
export type { ImageLookupState } from "./lifecycle/users/images/lookup-state.ts";
export { visibleEvent } from "./control/view/events.ts";
export { visibleInfo } from "./control/view/info.ts";
export type { AuditedChange } from "./features/events/audit.ts";
export type { ManagerMember } from "./persistence/replication/member-info.ts";
export type { RestoreGroupRequest } from "./features/state-backup/request.ts";
