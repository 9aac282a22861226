// The manager's public exports: what the daemon needs to run a manager and call its API.

export type {
  GroupManager,
  GroupManagerOptions,
  GroupManagers,
  JoinGroup,
  ManagerMember,
  ManagerState,
  RestoreGroup,
} from "./api.ts";
export type { PostWebhook } from "./alerts/sender.ts";
export type { Bootstrap, Bootstrapped } from "./bootstrap.ts";
export type { ClusterControl } from "./control/cluster-control.ts";
export { Manager } from "./manager.ts";
export type { LookupFacts } from "./image-lookup.ts";
