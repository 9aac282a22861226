// Hides what a viewer, or a deployer outside their stacks, may not see in a stream of events.

import type { EngineEvent } from "../../../../agent/index.ts";
import type { EventWarning } from "../../../../proto/model/monitoring/events.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";

export async function* visibleEvents(
  user: NormalizedUser,
  items: AsyncIterable<EngineEvent | EventWarning>,
): AsyncGenerator<EngineEvent | EventWarning> {
  // Workers have no users, and never load the manager.
  const { visibleEvent, withoutCause } = await import("../../../../manager/index.ts");
  for await (const item of items) {
    const shown = "warning" in item ? { warning: withoutCause(item.warning) } : visibleEvent(user, item);
    if (shown !== undefined) yield shown;
  }
}
