// Adds how a node is reached in the tunnel to `tsswarm node inspect`. Only the leader knows it.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import type { Context } from "../context.ts";

/** By node ID. Empty while no network is encrypted. */
export async function tunnelEntries(context: Context): Promise<ReadonlyMap<string, TunnelEntry | undefined>> {
  try {
    const { nodes } = await (await context.control()).getTunnel({}, { signal: context.signal });
    return new Map(nodes.map(({ entry, nodeId }) => [nodeId, entry]));
  } catch (error) {
    // An older leader lacks this call, and so does the history that --at reads.
    if (isSwarmError(error, "FailedPrecondition", "InvalidArgument")) return new Map();
    throw error;
  }
}
