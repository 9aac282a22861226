// A service that has left the files cannot be rendered again, so a change of a variable would silently skip it.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import type { VariableValues } from "../../../../proto/model/service/stack-variables.ts";

/** A shorter value may be part of another by chance. */
const DISTINCT_LENGTH_MIN = 8;

/** Throws FailedPrecondition if such a service has one of the `replaced` values in its environment. */
export function checkOrphans(
  running: StackSpec,
  { rendered, replaced }: { readonly rendered: StackSpec; readonly replaced: VariableValues },
): void {
  for (const { spec } of running.services) {
    if (spec === undefined || rendered.services.some((each) => each.spec?.name === spec.name)) continue;
    const env = spec.task?.container?.env ?? [];
    const [stale] =
      Object.entries(replaced).find(([name, value]) =>
        env.some(
          (entry) => entry === `${name}=${value}` || (value.length >= DISTINCT_LENGTH_MIN && entry.includes(value)),
        ),
      ) ?? [];
    if (stale !== undefined)
      throw preconditionError(
        `service ${spec.name} is not in the stack's files, and would keep the old value of ${stale}, so nothing was changed: remove it, change it first with "tsswarm service update", or add --no-deploy`,
      );
  }
}
