// Waits until the nodes have applied a change to the tunnel, and names those that have not.

import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { shortList } from "../../../proto/base/short-list.ts";
import type { NodeTunnel } from "../../../proto/gen/tunnel-control.ts";
import { type Context, print } from "../context.ts";

const POLL_MS = 250;
/** How long the wait lasts after the last node finished. */
const STALLED_MS = 60_000;
const NAMED_MAX = 10;

export interface TunnelChange {
  /** For messages: "the setting". */
  readonly what: string;
  /** A sentence about what it means that some nodes are down. */
  readonly meanwhile: string;
  /** Whether the node's own part is complete. It is then printed with `progress`. */
  readonly isDone: (node: NodeTunnel) => boolean;
  readonly progress?: (node: NodeTunnel) => string;
  /** Nodes that take no part, and are not waited for. */
  readonly skips?: (node: NodeTunnel) => boolean;
  /** Why waiting for the node is pointless, or empty. */
  readonly obstacle?: (node: NodeTunnel) => string;
}

/** Returns false if interrupted. Throws FailedPrecondition if a node stalls or, after the others finish, is down. */
export async function untilTunnelApplied(context: Context, change: TunnelChange): Promise<boolean> {
  try {
    const down = (await poll(context, change)).filter((node) => node.down && !change.isDone(node));
    if (down.length === 0) return true;
    throw unfinished(change, `these nodes are down: ${namesOf(down)}. ${change.meanwhile} Start them, or remove them`);
  } catch (error) {
    if (!isSwarmError(error, "Cancelled") && !(error instanceof Error && error.name === "AbortError")) throw error;
    print(context, "Operation continuing in background.\nUse `tsswarm swarm tunnel-key` to check progress.");
    return false;
  }
}

export function failureOf({ error, name }: NodeTunnel): string {
  return error === "" ? "" : `node ${name} cannot start its tunnel: ${error}`;
}

async function poll(context: Context, change: TunnelChange): Promise<readonly NodeTunnel[]> {
  const { signal } = context;
  const { isDone, progress, skips = () => false } = change;
  const control = await context.control();
  const finished = new Set<string>();
  let sinceMs = context.now();
  for (;;) {
    const status = await control.getTunnel({}, { signal }).catch((error: unknown) => {
      if (isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded")) return error;
      throw error;
    });
    const nodes = "nodes" in status ? status.nodes.filter((node) => !skips(node)) : [];
    for (const node of nodes.filter((each) => !each.down && isDone(each) && !finished.has(each.nodeId))) {
      finished.add(node.nodeId);
      sinceMs = context.now();
      if (progress !== undefined) print(context, sanitizeText(progress(node)));
    }
    const late = nodes.filter((node) => !node.down && !(isDone(node) && node.applied && node.error === ""));
    if ("nodes" in status && status.nodes.length > 0 && late.length === 0) return nodes;
    const obstacle = late.map((node) => failureOf(node) || (change.obstacle?.(node) ?? "")).find((text) => text !== "");
    if (obstacle !== undefined || context.now() - sinceMs >= STALLED_MS) {
      const silence =
        "nodes" in status ? `no confirmation from ${namesOf(late)}: check the daemon's log there` : status.message;
      throw unfinished(change, obstacle ?? silence);
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}

function unfinished({ what }: TunnelChange, reason: string): SwarmError {
  return new SwarmError("FailedPrecondition", `${what} is saved, but not every node has applied it; ${reason}`);
}

function namesOf(nodes: readonly NodeTunnel[]): string {
  const names = nodes.map(({ name }) => name);
  return shortList(names, NAMED_MAX);
}
