// Builds the nftables rules in a container's namespace that queue its first packet to an unknown address until the
// daemon has looked it up, and that report who connects to the container. Pure.

import { statements } from "../../../native/index.ts";
import {
  DESTINATION,
  type Expression,
  IS_NEW,
  R,
  SOURCE,
  type TableRule,
  loadAddress,
  ofFamily,
  within,
} from "../rule-helpers.ts";

export type QueueKind = (typeof statements.QUEUE_KINDS)[number];

/** The queue number, which is the same in every container's namespace. */
export const LOOKUP_QUEUE = 4_711;

export interface QueueRuleOptions {
  readonly queue: QueueKind;
  /** In CIDR notation. */
  readonly subnets: readonly string[];
  /** Names of the sets of known addresses. */
  readonly gone: { readonly v4: string; readonly v6: string };
  readonly near: { readonly v4: string; readonly v6: string };
}

export function queueRules({ queue, subnets, gone, near }: QueueRuleOptions): readonly TableRule[] {
  return subnets.flatMap((subnet) => {
    const family = subnet.includes(":") ? "v6" : "v4";
    const unknown = (offset: typeof SOURCE | typeof DESTINATION): readonly Expression[] => [
      ...ofFamily(family),
      ...IS_NEW,
      ...within(subnet, offset),
      loadAddress(family, offset),
      statements.inSet({ name: gone[family], from: R.A, not: true }),
      statements.inSet({ name: near[family], from: R.A, not: true }),
    ];
    const reported = statements.queue(queue, LOOKUP_QUEUE);
    return [
      { chain: "ask", comment: `ask what is new in ${subnet}`, expressions: [...unknown(DESTINATION), reported] },
      {
        chain: "hear",
        comment: `tell who calls from ${subnet}`,
        expressions: [...unknown(SOURCE), statements.addToSet({ name: near[family], from: R.A }), reported],
      },
    ];
  });
}
