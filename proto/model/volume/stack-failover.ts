// What the setting x-tsswarm.failover of a stack means for one volume. Each of the stack's services stores the setting,
// because the leader adds their kept anonymous volumes later, and those need the same options.

import { invalid } from "../../base/errors.ts";
import { printDuration } from "../../base/units.ts";
import type { ServiceSpec } from "../../gen/specs.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { AUTO_SIZE, FAILOVER_GROUP_OPTION, FAILOVER_OPTION, MAX_LOSS_MAX_MS, MAX_LOSS_MIN_MS } from "./sized.ts";

type Options = Readonly<Record<string, string>>;

export const FAILOVER_SETTING = "x-tsswarm.failover";

/** Throws InvalidArgument. */
export function checkMaxLoss(ms: number): void {
  if (ms >= MAX_LOSS_MIN_MS && ms <= MAX_LOSS_MAX_MS) return;
  const range = `from ${printDuration(MAX_LOSS_MIN_MS)} to ${printDuration(MAX_LOSS_MAX_MS)}`;
  throw invalid(`invalid maximum loss ${printDuration(ms)}: it must be a duration ${range}, such as 30s`);
}

/** The volume's own options win, except for a number of replicas that leaves nothing to fail over to. */
export function failoverOptions(own: Options, { maxLossMs, stack }: { maxLossMs: number; stack: string }): Options {
  const { replicas = "1" } = own;
  return {
    size: AUTO_SIZE,
    [FAILOVER_OPTION]: printDuration(maxLossMs),
    ...(stack !== "" && { [FAILOVER_GROUP_OPTION]: stack }),
    ...own,
    replicas: replicas === "1" ? "2" : replicas,
  };
}

/** The options of the service's kept anonymous volumes. Those of a global service never leave their nodes. */
export function keptOptionsOf({ failover, labels, mode }: ServiceSpec): Options {
  if (failover === undefined || mode?.$case !== "replicated") return {};
  return failoverOptions({}, { maxLossMs: failover.maxLossMs, stack: labels[STACK_LABEL] ?? "" });
}
