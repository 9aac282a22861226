// The permission that a user needs for each of the node's RPCs. A method that is missing here does not compile.

import type { LocalService } from "../../../proto/gen/local.ts";
import type { Permissions } from "../../../proto/model/users/permissions.ts";

export const LOCAL_PERMISSIONS: Permissions<LocalService> = {
  version: "view",
  info: "view",
  swarmInit: "admin",
  swarmJoin: "admin",
  swarmLeave: "admin",
  shutdown: "admin",
  readAudit: "admin",
  backup: "admin",
  restoreCluster: "admin",
  openPast: "view",
  readPast: "view",
  diffPast: "view",
  loadImage: "admin",
  importImage: "admin",
  listImages: "deploy",
  inspectImage: "deploy",
  tagImage: "deploy",
  removeImage: "deploy",
  resolveImage: "deploy",
  pullImage: "admin",
  pushImage: "deploy",
  saveImages: "admin",
  imageHistory: "admin",
  pruneImages: "admin",
  searchImages: "admin",
  checkLogin: "deploy",
  diskUsage: "admin",
  createVolume: "admin",
  listVolumes: "admin",
  inspectVolume: "admin",
  removeVolume: "admin",
  pruneVolumes: "admin",
};
