// The migrations of the cluster's state, in the order in which they run. None is ever removed, because a backup of any
// release can be restored.

import { BACKUP_SCHEDULES } from "./backup-states.ts";
import { BOUND_FILES } from "./bound-files.ts";
import { ADDRESS_POOLS, ENCRYPTION_OFF, ISOLATION_OFF, WAIT_FOR_VOLUMES } from "./cluster-settings.ts";
import type { Migration } from "./migration.ts";
import { METADATA_ACCESS } from "./metadata-access.ts";
import { CLOSED_ROUTERS, OPEN_HOST_PORTS, OPEN_PORTS } from "./open-ports.ts";
import { OPTIONAL_LIMITS } from "./optional-limits.ts";
import { SHARED_CREDENTIALS } from "./shared-credentials.ts";
import { SHARED_NAMES } from "./shared-names.ts";
import { STATUS_REASONS } from "./status-reasons.ts";
import { TASK_LOGS } from "./task-logs.ts";
import { PLAIN_LOGINS } from "./plain-logins.ts";
import { PLAIN_VOLUMES } from "./plain-volumes.ts";
import { UNLIMITED_PIDS } from "./unlimited-pids.ts";

export const MIGRATIONS: readonly Migration[] = [
  // Level 5
  WAIT_FOR_VOLUMES,
  ISOLATION_OFF,
  ENCRYPTION_OFF,
  ADDRESS_POOLS,
  STATUS_REASONS,
  BACKUP_SCHEDULES,
  TASK_LOGS,
  PLAIN_VOLUMES,
  BOUND_FILES,
  OPTIONAL_LIMITS,
  OPEN_PORTS,
  OPEN_HOST_PORTS,
  CLOSED_ROUTERS,
  PLAIN_LOGINS,
  METADATA_ACCESS,
  SHARED_CREDENTIALS,
  UNLIMITED_PIDS,
  SHARED_NAMES,
];
