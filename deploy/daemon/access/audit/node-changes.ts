// Copies the node's events that a request caused to the audit log.

import type { EngineEvent, EventBus } from "../../../../agent/index.ts";
import { errorText } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { splitAuthor } from "../../../../proto/model/users/user.ts";
import type { AuditLog } from "./log.ts";

/** These change nothing, or have entries of their own. */
const SKIPPED = /^(exec_|attach$|detach$|resize$|top$|mount$|unmount$)/;

/** Resolves when the signal aborts. */
export async function auditNodeChanges(
  events: Pick<EventBus, "follow">,
  { audit, logger }: { readonly audit: AuditLog; readonly logger: Logger },
  signal: AbortSignal,
): Promise<void> {
  const record = ({ action, attributes: { by, container = "", name }, id, type }: EngineEvent): void => {
    if (by === undefined || SKIPPED.test(action)) return;
    const detail = type === "network" && container !== "" ? `container ${container.slice(0, 12)}` : "";
    void audit.nodeChange(splitAuthor(by).user, { action, target: `${type} ${name ?? id}`.trim(), detail });
  };
  while (!signal.aborted) {
    try {
      for await (const event of events.follow(signal)) record(event);
    } catch (error) {
      if (error !== signal.reason) logger.warn("the audit log missed events", { error: errorText(error) });
    }
  }
}
