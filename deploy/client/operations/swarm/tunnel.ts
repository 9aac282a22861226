// Waits until the nodes have applied a change to the tunnel, and names those that have not.

import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { NodeTunnel } from "../../../../proto/gen/tunnel-control.ts";
import { poll } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";

const POLL_MS = 250;
/** How long the wait lasts after the last node finished. */
const STALLED_MS = 60_000;
const NAMED_MAX = 10;

interface TunnelChange {
  /** For messages: "the setting". */
  readonly what: string;
  /** A sentence about what it means that some nodes are down. */
  readonly meanwhile: string;
  /** Whether the node's own part is complete. */
  readonly isDone: (node: NodeTunnel) => boolean;
  /** Nodes that take no part, and are not waited for. */
  readonly skips?: (node: NodeTunnel) => boolean;
  /** Why waiting for the node is pointless, or empty. */
  readonly obstacle?: (node: NodeTunnel) => string;
}

type OnNodeDone = (event: { readonly kind: "node-done"; readonly node: NodeTunnel }) => void;

export function untilTunnelKeysRotated(client: OperationClient, onProgress: OnNodeDone): Promise<void> {
  const change: TunnelChange = {
    what: "the key rotation",
    meanwhile: "Until they return, their old keys stay valid, and containers that still run there may be cut off.",
    isDone: ({ entry }) => entry?.rotateKey === false,
    skips: ({ problem }) => problem !== "",
  };
  return untilApplied(client, change, onProgress);
}

/** `isOn` says that the stored change turned encryption on. */
export function untilTunnelConfigured(client: OperationClient, { isOn }: { readonly isOn: boolean }): Promise<void> {
  return untilApplied(client, {
    what: "the setting",
    meanwhile: `Until they return, containers that still run there ${isOn ? "may send in clear" : "use the old setting"}.`,
    isDone: ({ applied, entry }) => applied && (!isOn || entry !== undefined),
    // A new cluster is created before its node has reported.
    obstacle: ({ problem, support }) => (isOn && support !== undefined ? problem : ""),
  });
}

/** Throws FailedPrecondition if a node stalls or, after the others finish, is down. */
async function untilApplied(client: OperationClient, change: TunnelChange, onProgress?: OnNodeDone): Promise<void> {
  const { isDone, skips = () => false } = change;
  const control = await client.control();
  const finished = new Set<string>();
  let sinceMs = 0;
  const options = {
    read: () => control.getTunnel({}, { signal: client.signal }),
    everyMs: POLL_MS,
    outageError: ({ message }: Error) => unfinished(change, message),
  };
  const down = await poll(client, options, (status, elapsedMs) => {
    const nodes = status.nodes.filter((node) => !skips(node));
    for (const node of nodes.filter((each) => !each.down && isDone(each) && !finished.has(each.nodeId))) {
      finished.add(node.nodeId);
      sinceMs = elapsedMs;
      onProgress?.({ kind: "node-done", node });
    }
    const late = nodes.filter((node) => !node.down && !(isDone(node) && node.applied && node.error === ""));
    if (status.nodes.length > 0 && late.length === 0) return nodes.filter((node) => node.down && !isDone(node));
    const obstacle = late.map((node) => failureOf(node) || (change.obstacle?.(node) ?? "")).find((text) => text !== "");
    if (obstacle === undefined && elapsedMs - sinceMs < STALLED_MS) return undefined;
    throw unfinished(change, obstacle ?? `no confirmation from ${namesOf(late)}: check the daemon's log there`);
  });
  if (down.length > 0)
    throw unfinished(change, `these nodes are down: ${namesOf(down)}. ${change.meanwhile} Start them, or remove them`);
}

export function failureOf({ error, name }: NodeTunnel): string {
  return error === "" ? "" : `node ${name} cannot start its tunnel: ${error}`;
}

function unfinished({ what }: TunnelChange, reason: string): SwarmError {
  return preconditionError(`${what} is saved, but not every node has applied it; ${reason}`);
}

function namesOf(nodes: readonly NodeTunnel[]): string {
  const names = nodes.map(({ name }) => name);
  return shortList(names, NAMED_MAX);
}
