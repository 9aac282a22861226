// Checks that the daemon's components respond, and produces a one-line status.

import type { AgentComponents } from "../../agent/index.ts";
import { createClient } from "../../proto/rpc/client.ts";
import { unixChannel } from "../../proto/rpc/channel.ts";
import { LocalService } from "../../proto/gen/local.ts";
import type { Membership } from "./membership/membership.ts";

/** Resolves once the daemon has answered a call on its own socket, as it would for the CLI. */
export async function pingSocket(socket: string, signal: AbortSignal): Promise<void> {
  const channel = unixChannel(socket);
  try {
    await createClient(LocalService, channel).version({}, { signal });
  } finally {
    channel.close();
  }
}

/** Resolves once the file and network threads have responded. */
export async function healthOf(
  components: AgentComponents,
  membership: Membership | "locked" | undefined,
): Promise<string> {
  await components.describe();
  if (membership === undefined) return "Not in a cluster";
  if (membership === "locked") return "Locked: run `tsswarm swarm unlock`";
  const { agent, manager } = membership;
  const isLeader = manager?.status().members.some((member) => member.isSelf && member.isLeader) === true;
  const role = manager === undefined ? "Worker" : isLeader ? "Manager and leader" : "Manager";
  const { connection } = agent;
  const link = connection.kind === "connected" ? `connected to ${connection.manager}` : "looking for a manager";
  return `${role}, ${link}, containers running: ${agent.counts().running}`;
}
