// The handlers of all views and streams. One that is missing here does not compile.

import type { Streams, Views } from "../api/calls.ts";
import type { StreamHandlers, ViewHandlers } from "./handlers.ts";
import { ACTION_STREAMS, ACTION_VIEWS } from "./views/actions.ts";
import { ALERT_VIEWS } from "./views/alerts.ts";
import { AUDIT_STREAMS } from "./views/audit.ts";
import { NODE_VIEWS } from "./views/nodes.ts";
import { OPERATION_VIEWS } from "./views/operations.ts";
import { OVERVIEW_VIEWS } from "./views/overview.ts";
import { PERMISSION_VIEWS } from "./views/permissions.ts";
import { nodeFailure } from "./views/nodes/whatif.ts";
import { READINESS_STREAMS, READINESS_VIEWS } from "./views/readiness.ts";
import { RELEASE_VIEWS } from "./views/releases.ts";
import { RESOURCE_STREAMS, RESOURCE_VIEWS } from "./views/resources.ts";
import { ROUTE_VIEWS } from "./views/routes.ts";
import { SERVICE_VIEWS } from "./views/services.ts";
import { STACK_FILE_STREAMS, STACK_FILE_VIEWS } from "./views/stack-files.ts";
import { STACK_VIEWS } from "./views/stacks.ts";
import { TASK_STREAMS, TASK_VIEWS } from "./views/task.ts";
import { TIMELINE_STREAMS, TIMELINE_VIEWS } from "./views/timeline.ts";
import { TRASH_VIEWS } from "./views/trash.ts";
import { USAGE_VIEWS } from "./views/usage.ts";
import { USER_VIEWS } from "./views/users.ts";
import { VARIABLE_STREAMS, VARIABLE_VIEWS } from "./views/variables.ts";
import { VOLUME_STREAMS, VOLUME_VIEWS } from "./views/volumes.ts";

/** The status view comes from the feed itself, because it must work without the cluster's state. */
export const VIEWS: ViewHandlers<Omit<Views, "status">> = {
  ...ACTION_VIEWS,
  ...ALERT_VIEWS,
  ...NODE_VIEWS,
  ...OPERATION_VIEWS,
  ...OVERVIEW_VIEWS,
  ...PERMISSION_VIEWS,
  ...READINESS_VIEWS,
  ...RELEASE_VIEWS,
  ...RESOURCE_VIEWS,
  ...ROUTE_VIEWS,
  ...SERVICE_VIEWS,
  ...STACK_FILE_VIEWS,
  ...STACK_VIEWS,
  ...TASK_VIEWS,
  ...TIMELINE_VIEWS,
  ...TRASH_VIEWS,
  ...USAGE_VIEWS,
  ...USER_VIEWS,
  ...VARIABLE_VIEWS,
  ...VOLUME_VIEWS,
};

export const STREAMS: StreamHandlers<Streams> = {
  ...ACTION_STREAMS,
  ...AUDIT_STREAMS,
  ...READINESS_STREAMS,
  ...RESOURCE_STREAMS,
  nodeFailure,
  ...STACK_FILE_STREAMS,
  ...TASK_STREAMS,
  ...TIMELINE_STREAMS,
  ...VARIABLE_STREAMS,
  ...VOLUME_STREAMS,
};
