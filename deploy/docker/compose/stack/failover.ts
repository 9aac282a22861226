// Converts the top-level `x-tsswarm.failover`. The managers give the volumes their options, because only they know all
// of them (manager/lifecycle/stacks/failover/).

import { unlessInvalid } from "../../../../proto/base/errors.ts";
import type { StackFailover } from "../../../../proto/gen/stack-failover.ts";
import { hasOnlySizedOptions, sizedOptions } from "../../../../proto/model/volume/sized.ts";
import { failoverOptions } from "../../../../proto/model/volume/stack-failover.ts";
import { durationMs } from "../text/duration.ts";
import type { Volume } from "../types.ts";
import { isPlugin } from "../../../../proto/model/volume/drivers.ts";
import type { StackScope } from "./scope.ts";

type Scope = Pick<StackScope, "model" | "stack">;

export function failoverOf({ model }: Pick<Scope, "model">): StackFailover | undefined {
  const written = model["x-tsswarm"]?.failover;
  return written ? { maxLossMs: durationMs(written["max-loss"]) ?? 0 } : undefined;
}

/** Options such as `replicas: 3` are valid only together with those of the setting, so they get these at once. */
export function driverOptionsOf(
  { driver = "", driver_opts: own = {} }: Volume,
  scope: Scope,
): Readonly<Record<string, string>> {
  const failover = failoverOf(scope);
  if (failover === undefined || isPlugin(driver) || Object.keys(own).length === 0 || !hasOnlySizedOptions(own))
    return own;
  return unlessInvalid(() => sizedOptions(own)) ? own : failoverOptions(own, { ...failover, stack: scope.stack });
}
