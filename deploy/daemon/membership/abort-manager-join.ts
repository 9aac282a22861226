// Tells the cluster that a node with a manager certificate failed to join, so the cluster removes it and stops waiting
// for it.

import type { NodeIdentity } from "../../../agent/index.ts";
import { RaftMembershipService } from "../../../proto/gen/raft.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { clientCredentials } from "../../../proto/rpc/tls.ts";

const REPLY_TIMEOUT_MS = 3_000;

/** Calls the first manager (host:port), which forwards the request. */
export async function abortManagerJoin(identity: NodeIdentity, managers: readonly string[]): Promise<void> {
  const [first] = managers;
  if (first === undefined) return;
  const channel = tlsChannel(first, clientCredentials(identity.tls));
  try {
    const { signal } = new AbortController();
    await createClient(RaftMembershipService, channel).leave({}, { signal, timeoutMs: REPLY_TIMEOUT_MS });
  } finally {
    channel.close();
  }
}
