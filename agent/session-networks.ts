// The network part of a session: follows the leader's network table, acknowledges it, and connects the node's networks
// and router to the leader.

import { unavailable } from "../proto/base/errors.ts";
import { Notifier } from "../proto/base/notifier.ts";
import { Group } from "../proto/base/task-group.ts";
import type { PathReport, ProtectionInUse, SessionMessage } from "../proto/gen/dispatcher.ts";
import type { ProbeOpen, StreamFrame } from "../proto/gen/streams.ts";
import type { Client } from "../proto/rpc/methods.ts";
import type { AcknowledgeTableRequest, NetworkTableMessage, NetworksService } from "../proto/gen/networks.ts";
import type { RoutersService } from "../proto/gen/routes.ts";
import type { AttachmentClient } from "../proto/model/network/attachment-client.ts";
import type { KnownNetworks } from "../proto/model/network/protection.ts";
import { DRAIN_TIMEOUT_MS_MAX } from "../proto/model/routes/drain.ts";
import { HeldTable } from "./held-table.ts";
import type { RouterLink } from "./router-link.ts";

export const REPLY_TIMEOUT_MS = 5_000;
/** Longer than the 5 s that the manager can wait for the other nodes. */
const ATTACH_MS_MAX = 10_000;
/** Longer than the 22 s that the manager can wait for the other nodes. */
const WITHDRAW_MS_MAX = 25_000;

/** The local consumer of network updates, and the client that delivers them. */
export interface NetworkLink {
  readonly client: Client<typeof NetworksService>;
  readonly follower: NetworkFollower;
  /** If absent, this node sends no router reports. */
  readonly routing?: { readonly client: Client<typeof RoutersService>; readonly router: Pick<RouterLink, "connect"> };
}

/** `routed` is set for a routed task, with the time for which earlier calls have waited. */
type WithdrawTask = (taskId: string, signal: AbortSignal, routed?: { readonly waitedMs: number }) => Promise<void>;

export interface NetworkFollower {
  /** The last network table received, if any. */
  readonly table?: KnownNetworks;
  /** Unlike the table's routes, it outlasts a restart. */
  readonly protection?: ProtectionInUse | undefined;
  /** Resolves when no node routes new connections to any local task. If absent, there is nothing to drain. */
  withdrawAll?(signal: AbortSignal): Promise<void>;
  /** Applies an update. Returns the sequence number to acknowledge, or undefined if there is none. */
  take(message: NetworkTableMessage, signal: AbortSignal): Promise<number | undefined>;
  /** `uplink` asks the leader to stop routing connections to a task. It is undefined while there is no session. */
  connect(uplink: WithdrawTask | undefined, reportPorts?: () => Promise<void>, guests?: AttachmentClient): void;
  /** Published ports that host processes already use, such as "22/tcp". If absent, they are unknown. */
  programPorts?(): readonly string[];
  /** Why the WireGuard tunnel failed to start. */
  tunnelError?(): string | undefined;
  /** Raised when the network's part of the node description has changed and managers should know at once. */
  readonly descriptionChanged?: Notifier | undefined;
  /** The latest results of probing other nodes. If absent, the node does not probe. */
  pathReport?(): PathReport | undefined;
  /** Serves this node's side of a connectivity probe between nodes. If absent, the node does not take part. */
  probe?(open: ProbeOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame>;
}

/** Runs until the signal aborts, or rejects when a stream ends. */
export async function followNetworks(
  { client, follower, routing }: NetworkLink,
  { sessionId, acceptsAcknowledgeStream }: SessionMessage,
  signal: AbortSignal,
): Promise<void> {
  let sequence = 0;
  const due = new Notifier();
  async function* acknowledgements(stop: AbortSignal): AsyncGenerator<AcknowledgeTableRequest, never, undefined> {
    for (;;) {
      await due.wait(stop);
      yield {
        sessionId,
        sequence,
        programPorts: follower.programPorts?.() ?? [],
        tunnelError: follower.tunnelError?.(),
      };
    }
  }
  const withdraw: WithdrawTask = async (taskId, until, routed) => {
    // A routed task's call is repeated in the next session.
    const call =
      routed === undefined
        ? { signal: until, timeoutMs: WITHDRAW_MS_MAX }
        : { signal: AbortSignal.any([until, signal]), timeoutMs: WITHDRAW_MS_MAX + DRAIN_TIMEOUT_MS_MAX };
    await client.withdraw({ sessionId, taskId, waitedMs: routed?.waitedMs ?? 0 }, call);
  };
  const bounded = (until: AbortSignal): { readonly signal: AbortSignal; readonly timeoutMs: number } => ({
    signal: until,
    timeoutMs: REPLY_TIMEOUT_MS,
  });
  const guests: AttachmentClient = {
    find: async (ref, until) => (await client.findAttachable({ sessionId, ref }, bounded(until))).network,
    attach: async (requested, until) =>
      (await client.attachContainer({ sessionId, ...requested }, { signal: until, timeoutMs: ATTACH_MS_MAX }))
        .addresses,
    detach: async (id, until) => {
      await client.detachContainer({ sessionId, id }, bounded(until));
    },
  };
  follower.connect(withdraw, () => Promise.try(() => due.raise()), guests);
  routing?.router.connect(async (routerReport, until) => {
    await routing.client.report({ sessionId, report: routerReport }, bounded(AbortSignal.any([until, signal])));
  });
  const group = new Group(signal);
  group.spawn(async (stop) => {
    const held = new HeldTable(follower.table);
    for await (const message of client.table({ sessionId, held: held.digests }, { signal: stop })) {
      const applied = await follower.take(held.fillIn(message), stop);
      if (applied === undefined) continue;
      sequence = applied;
      due.raise();
    }
    throw unavailable("the manager ended the network update stream");
  });
  group.spawn(async (stop) => {
    if (acceptsAcknowledgeStream === true)
      await Array.fromAsync(client.acknowledgeStream(acknowledgements(stop), { signal: stop }));
    else for await (const request of acknowledgements(stop)) await client.acknowledge(request, bounded(stop));
    throw unavailable("the manager ended the acknowledgement stream");
  });
  try {
    await group.join();
  } finally {
    follower.connect(undefined);
    routing?.router.connect(undefined);
  }
}
