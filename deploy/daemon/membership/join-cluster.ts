// `swarm join` on a node that is in no cluster: checks its path to the leader, gets its identity, and adds a manager to
// the Raft group.

import { type IdentityOptions, type JoinKey, type NodeIdentity, joinCluster } from "../../../agent/index.ts";
import type { SwarmJoinRequest } from "../../../proto/gen/local.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { type NodeAddresses, writeAddresses } from "../addresses/config.ts";
import type { ManagerServer } from "./manager-server.ts";
import type { NodeAgentOptions } from "./node-agent.ts";
import { joinRaftGroup } from "./raft-group.ts";

/** The caller rolls back a failure. */
export async function enterCluster(
  host: NodeAgentOptions & { readonly addresses: NodeAddresses },
  join: Pick<SwarmJoinRequest, "availability" | "token"> & {
    readonly remotes: readonly string[];
    readonly identityOptions: IdentityOptions;
    readonly joinKey: JoinKey;
  },
  signal: AbortSignal,
): Promise<{ readonly identity: NodeIdentity; readonly part: ManagerServer | undefined }> {
  const { availability, identityOptions, joinKey, remotes, token } = join;
  await writeAddresses(identityOptions.dir, host.addresses);
  const identity = await joinCluster(
    {
      ...identityOptions,
      remotes,
      token,
      availability,
      dial: tlsChannel,
      key: await joinKey.for(token),
      preflight: async (client, credentials) =>
        (await import("./tunnel-checks.ts")).checkJoin(host, { client, ...credentials }, signal),
    },
    signal,
  );
  const isManager = identity.info.role === "manager";
  return { identity, part: isManager ? await joinRaftGroup({ ...host, identity }, remotes, signal) : undefined };
}
