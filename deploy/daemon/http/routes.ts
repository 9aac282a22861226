// All routes of Docker's Engine API.

import { BUILD_ROUTES } from "./build/routes.ts";
import { COMMIT_ROUTES } from "./contents/commit.ts";
import { FILE_ROUTES } from "./contents/files.ts";
import { USAGE_ROUTES } from "./contents/usage.ts";
import { IMAGE_ROUTES } from "./images/store.ts";
import { REGISTRY_ROUTES } from "./images/registry.ts";
import { VOLUME_ROUTES } from "./volumes.ts";
import { CLUSTER_ROUTES } from "./swarm/cluster.ts";
import { NODE_ROUTES } from "./swarm/nodes.ts";
import { SERVICE_ROUTES } from "./swarm/services.ts";
import { TASK_ROUTES } from "./swarm/tasks.ts";
import { SWARM_LOG_ROUTES } from "./swarm/logs.ts";
import { NETWORK_ROUTES } from "./networks/routes.ts";
import type { Routes } from "./route.ts";
import { SECRET_ROUTES } from "./secrets.ts";
import { CONTAINER_ROUTES } from "./containers/routes.ts";
import { SYSTEM_ROUTES } from "./system/routes.ts";
import { TUNNEL_ROUTES } from "./tunnels/routes.ts";

export const ROUTES: Routes = {
  ...SYSTEM_ROUTES,
  ...CONTAINER_ROUTES,
  ...FILE_ROUTES,
  ...COMMIT_ROUTES,
  ...USAGE_ROUTES,
  ...IMAGE_ROUTES,
  ...REGISTRY_ROUTES,
  ...BUILD_ROUTES,
  ...NETWORK_ROUTES,
  ...VOLUME_ROUTES,
  ...SECRET_ROUTES,
  ...CLUSTER_ROUTES,
  ...NODE_ROUTES,
  ...SERVICE_ROUTES,
  ...TASK_ROUTES,
  ...SWARM_LOG_ROUTES,
  ...TUNNEL_ROUTES,
};
