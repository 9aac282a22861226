// The manager's public exports: what the daemon needs to run a manager and call its API.

export type { GroupManager, GroupManagerOptions, GroupManagers, JoinGroupRequest, ManagerState } from "./types.ts";
export type { AcmeHttp } from "./certificates/acme.ts";
export type { PostWebhook } from "./alerts/sender.ts";
export type { ExchangeNonce } from "./ca/tunnel-probe.ts";
export type { BootstrapRequest, BootstrapResult } from "./membership/bootstrap.ts";
export type { ClusterControl } from "./control/cluster-control.ts";
export { fetchClusterState, openBackupImages } from "./backup/from-repository.ts";
export { loadLastCopies } from "./images/earlier-backups.ts";
export { openFetchedState, planRecovery } from "./backup/recovery/plan.ts";
export { Manager } from "./manager.ts";
export type { ImageLookupState } from "./image-lookup.ts";
export { visibleEvent } from "./users/view/events.ts";
export { visibleInfo } from "./users/view/info.ts";
export type { AuditedChange } from "./events/audit.ts";
export type { ManagerMember } from "./membership/member-info.ts";
export type { RestoreGroupRequest } from "./backup/request.ts";
