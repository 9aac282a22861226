// Makes this node the only manager of a cluster: a new or restored one, or its own after the quorum is lost.

import { type IdentityOptions, type IssuedIdentity, NodeIdentity } from "../../../agent/index.ts";
import type { BootstrapResult, GroupManager, GroupManagerOptions, GroupManagers } from "../../../manager/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { SwarmInitRequest } from "../../../proto/gen/local.ts";
import type { DaemonContext } from "../components.ts";
import { writeAddresses } from "../addresses/config.ts";
import { ManagerServer, type ManagerServerOptions, loadManagers, managerOptions } from "./manager-server.ts";
import type { Membership } from "./membership.ts";
import { newAddresses } from "../addresses/own-addresses.ts";

interface Founded {
  readonly manager: GroupManager;
  readonly made: BootstrapResult;
}

/** Creates the Raft group and this node's certificate. */
export type CreateGroup = (managers: GroupManagers, options: GroupManagerOptions, csrPem: string) => Promise<Founded>;

/** On failure, the caller must remove the cluster state. */
export async function foundCluster(
  options: Omit<ManagerServerOptions, "identity">,
  { create, identityOptions }: { readonly create: CreateGroup; readonly identityOptions: IdentityOptions },
  signal: AbortSignal,
): Promise<{ readonly identity: NodeIdentity; readonly part: ManagerServer; readonly made: BootstrapResult }> {
  const { addresses } = options;
  let identity: NodeIdentity | undefined;
  let founded: Founded | undefined;
  const ownIdentity = (): NodeIdentity => {
    assert(identity !== undefined, "no peer is dialed before this node has its certificate");
    return identity;
  };
  try {
    const managers = await loadManagers();
    const issuer = async (csrPem: string): Promise<IssuedIdentity> => {
      founded = await create(managers, managerOptions(options, ownIdentity), csrPem);
      return { certPem: founded.made.certificatePem, caPem: founded.made.caCertificatePem };
    };
    await writeAddresses(identityOptions.dir, addresses);
    identity = await NodeIdentity.create(identityOptions, { issuer, managers: [addresses.advertiseAddr] }, signal);
  } catch (error) {
    await founded?.manager.close();
    throw error;
  }
  assert(founded !== undefined, "the certificate is issued when the group is created");
  return { identity, part: await ManagerServer.over({ ...options, identity }, founded.manager), made: founded.made };
}

/** Removes all other managers from the Raft group. `nodeDir` is `<state>/node`. */
export async function forceNewCluster(
  context: DaemonContext & { readonly nodeDir: string; readonly membership: Membership | undefined },
  request: SwarmInitRequest,
  signal: AbortSignal,
): Promise<Membership> {
  const { membership, nodeDir } = context;
  if (membership?.manager === undefined) {
    throw preconditionError(
      "this node is not a manager: --force-new-cluster recovers a cluster from a manager that has lost quorum",
    );
  }
  const { manager } = membership;
  const { leader, members } = manager.status();
  if (members.some((member) => !member.isSelf && !member.isLearner) && (await manager.hasMajority(signal))) {
    throw preconditionError(
      `the other managers are reachable${leader === undefined ? "" : `, and ${leader.addr} is the leader`}: --force-new-cluster is for a manager that has lost quorum, and would create a second cluster; to remove managers, use \`tsswarm node demote\``,
    );
  }
  const { addresses } = await newAddresses(context, {
    listenAddr: request.listenAddr || membership.addresses.listenAddr,
    advertiseAddr: request.advertiseAddr || membership.addresses.advertiseAddr,
    dataPathAddr: request.dataPathAddr || membership.addresses.dataPathAddr,
  });
  await writeAddresses(nodeDir, addresses);
  await membership.forceNewCluster(addresses, signal);
  return membership;
}
