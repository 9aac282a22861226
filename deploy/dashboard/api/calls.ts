// Everything that a page can request from the server, by name.

import type { ActionStreams, ActionViews } from "./actions.ts";
import type { AlertViews } from "./alerts.ts";
import type { AuditStreams } from "./audit.ts";
import type { NodeStreams, NodeViews } from "./nodes.ts";
import type { OperationViews } from "./operations.ts";
import type { OverviewViews } from "./overview.ts";
import type { PermissionViews } from "./permissions.ts";
import type { ReadinessStreams, ReadinessViews } from "./readiness.ts";
import type { ReleaseViews } from "./releases.ts";
import type { ResourceStreams, ResourceViews } from "./resources.ts";
import type { RouteViews } from "./routes.ts";
import type { ServiceViews } from "./services.ts";
import type { StackFileStreams, StackFileViews } from "./stack-files.ts";
import type { StackViews } from "./stacks.ts";
import type { StatusViews } from "./status.ts";
import type { TaskStreams, TaskViews } from "./task.ts";
import type { TimelineStreams, TimelineViews } from "./timeline.ts";
import type { TrashViews } from "./trash.ts";
import type { UsageViews } from "./usage.ts";
import type { UserViews } from "./users.ts";
import type { VariableStreams, VariableViews } from "./variables.ts";
import type { VolumeStreams, VolumeViews } from "./volumes.ts";

export type Views = ActionViews &
  AlertViews &
  NodeViews &
  OperationViews &
  OverviewViews &
  PermissionViews &
  ReadinessViews &
  ReleaseViews &
  ResourceViews &
  RouteViews &
  ServiceViews &
  StackFileViews &
  StackViews &
  StatusViews &
  TaskViews &
  TimelineViews &
  TrashViews &
  UsageViews &
  UserViews &
  VariableViews &
  VolumeViews;

export type Streams = ActionStreams &
  AuditStreams &
  NodeStreams &
  ReadinessStreams &
  ResourceStreams &
  StackFileStreams &
  TaskStreams &
  TimelineStreams &
  VariableStreams &
  VolumeStreams;
