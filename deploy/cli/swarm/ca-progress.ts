// Follows a root CA rotation to its end, and shows which nodes it is waiting for.

import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { RootRotation_Phase as Phase } from "../../../proto/gen/ca-rotation.ts";
import { type Cluster, NodeStatus_State, type RootCa } from "../../../proto/gen/objects.ts";
import { hasCaughtUp, targetRoot } from "../../../proto/model/ca-rotation.ts";
import { nodeName } from "../../../proto/model/node-name.ts";
import { type NormalizedNode, normalizeCluster, normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { Context } from "../context.ts";
import { Screen } from "../screen.ts";

const POLL_MS = 300;
/** How long the managers may be unavailable. The wait for nodes has no limit, because only an operator can end it. */
const UNAVAILABLE_MS_MAX = 120_000;
const NODES_SHOWN_MAX = 15;
const RESUME = "the rotation continues in the background; `tsswarm swarm ca` tells whether it has finished";

const STEPS: Readonly<Record<number, string>> = {
  [Phase.TRUST]: "1/3 trusting the new root",
  [Phase.ISSUE]: "2/3 renewing certificates",
  [Phase.RETIRE]: "3/3 dropping the old root",
};

/** Returns the cluster once no node trusts the old root. */
export async function untilRotated(context: Context, quiet: boolean): Promise<Cluster> {
  const { signal } = context;
  const control = await context.control();
  const screen = new Screen(context);
  let answeredAtMs = context.now();
  for (;;) {
    try {
      const cluster = normalizeCluster(await control.getCluster({}, { signal }));
      const { nodes } = await collectPages(control.listNodes({ filters: [] }, { signal }));
      answeredAtMs = context.now();
      if (!quiet) screen.show(progressLines(cluster.rootCa, nodes.map(normalizeNode)));
      if (cluster.rootCa.rotation === undefined) return cluster;
    } catch (error) {
      if (signal.aborted) throw new SwarmError("Cancelled", RESUME);
      if (!isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded")) throw error;
      if (context.now() - answeredAtMs > UNAVAILABLE_MS_MAX)
        throw new SwarmError("Unavailable", `${error.message}; ${RESUME}`, { cause: error });
    }
    // The next call reports an interruption.
    await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}

export function progressLines(rootCa: RootCa, nodes: readonly NormalizedNode[]): readonly string[] {
  const digest = `desired root digest: ${targetRoot(rootCa).caDigest}`;
  const step = STEPS[rootCa.rotation?.phase ?? -1];
  if (step === undefined) return [digest, `rotated: ${nodes.length}/${nodes.length} nodes`];
  const waiting = nodes.filter((node) => !hasCaughtUp(node, rootCa));
  const lines = waiting.map((node) => `  ${nodeName(node)}: ${stateOf(node)}`).sort();
  const more = lines.length > NODES_SHOWN_MAX ? [`  and ${lines.length - NODES_SHOWN_MAX} more`] : [];
  return [
    digest,
    `${step}: ${nodes.length - waiting.length}/${nodes.length} nodes`,
    ...lines.slice(0, NODES_SHOWN_MAX),
    ...more,
  ];
}

function stateOf({ status }: NormalizedNode): string {
  if (status.state === NodeStatus_State.READY) return "in progress";
  return "not connected; start it, or remove it with `tsswarm node rm`";
}
