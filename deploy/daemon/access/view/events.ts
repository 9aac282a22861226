// The event streams of viewers and deployers. Hides what they may not see, and limits each user's streams, because a
// manager has few readers for them.

import type { EngineEvent } from "../../../../agent/index.ts";
import { exhausted } from "../../../../proto/base/errors.ts";
import { reworded } from "../../../../proto/base/warning.ts";
import type { EventWarning } from "../../../../proto/model/monitoring/events.ts";
import { type NormalizedUser, callerName } from "../../../../proto/model/users/user.ts";
import { withoutCause } from "../../../../proto/model/users/hidden.ts";
import type { Scope } from "./scope.ts";

const STREAMS_PER_USER_MAX = 8;

export class LimitedEvents {
  readonly #open = new Set<{ readonly name: string }>();

  /** Throws ResourceExhausted. */
  async *visible(
    { user, scope }: { readonly user: NormalizedUser; readonly scope: Scope | undefined },
    items: AsyncIterable<EngineEvent | EventWarning>,
  ): AsyncGenerator<EngineEvent | EventWarning> {
    const stream = { name: callerName(user) };
    if ([...this.#open].filter(({ name }) => name === stream.name).length >= STREAMS_PER_USER_MAX)
      throw exhausted(
        `user ${stream.name} has ${STREAMS_PER_USER_MAX} event streams on this manager; close one and try again`,
      );
    this.#open.add(stream);
    try {
      // Workers have no users, and never load the manager.
      const { visibleEvent } = await import("../../../../manager/index.ts");
      for await (const item of items) {
        const shown =
          "warning" in item
            ? { ...item, warning: reworded(item.warning, withoutCause) }
            : visibleEvent(user, item, scope);
        if (shown !== undefined) yield shown;
      }
    } finally {
      this.#open.delete(stream);
    }
  }
}
