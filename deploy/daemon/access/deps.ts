// What the daemon's authorization works with.

import type { AgentComponents } from "../../../agent/index.ts";
import type { GroupManager } from "../../../manager/index.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { AuditLog } from "./audit/log.ts";

export interface GateDeps {
  /** The leader authorizes these calls. */
  readonly control: Handlers<ControlService>;
  /** Unrestricted. */
  readonly local: Handlers<LocalService>;
  readonly audit: AuditLog;
  readonly components: AgentComponents;
  /** Throws FailedPrecondition on a node that is not a manager. */
  readonly manager: () => GroupManager;
}
