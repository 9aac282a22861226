// Collects the data for `tsswarm info`: the host, its cluster membership and, on a manager, its view of the Raft group.

import type { AgentComponents } from "../../../agent/index.ts";
import { openCgroups } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { InfoResponse, InfoResponse_LocalNodeState, type ManagerInfo } from "../../../proto/gen/local.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { VERSION } from "../../version.ts";
import { splitHostPort } from "../addresses/addresses.ts";
import type { LockedNode } from "../autolock/start-locked.ts";
import type { Membership } from "../membership/membership.ts";

/** Limits the wait when the cluster has no leader. */
const NODES_MS = 5_000;

export async function nodeInfo(node: {
  readonly components: AgentComponents;
  readonly clock: Clock;
  readonly stateDir: string;
  readonly membership: Membership | undefined;
  readonly locked: LockedNode | undefined;
  /** Why the node could not resume its membership. Empty if there is no problem. */
  readonly startError: string;
  readonly isLeaving: boolean;
}): Promise<InfoResponse> {
  const { clock, startError, components, membership, stateDir } = node;
  const common = {
    description: await components.describe(),
    defaultAddressPools: components.defaultAddressPools,
    containersRunning: components.engine.list().filter((container) => container.running() !== undefined).length,
    images: (await components.images.list()).length,
    stateDir,
    storage: components.storageInfo,
    cgroupVersion: openCgroups().version,
    version: VERSION,
  };
  const { ACTIVE, ERROR, INACTIVE, PENDING } = InfoResponse_LocalNodeState;
  if (node.locked !== undefined) {
    const { addresses, clusterId, message, nodeId } = node.locked;
    const { advertiseAddr } = addresses;
    return InfoResponse.create({
      ...common,
      state: ERROR,
      locked: true,
      error: message,
      nodeId,
      clusterId,
      advertiseAddr,
    });
  }
  if (membership === undefined) {
    return InfoResponse.create({ ...common, state: startError === "" ? INACTIVE : ERROR, error: startError });
  }
  const { addresses, agent, identity, manager, problem } = membership;
  const { connection, managers } = agent;
  const isManager = manager !== undefined;
  const count = await countNodes(membership, clock);
  const members = manager?.status().members ?? [];
  const managerList: readonly ManagerInfo[] = members.map(
    ({ addr, isLeader, isLearner, isReachable, isSelf, nodeId, version }) => ({
      nodeId,
      addr,
      leader: isLeader,
      reachable: isReachable || isSelf,
      learner: isLearner,
      version,
    }),
  );
  const errors = [
    node.isLeaving ? "this node is leaving the cluster, and waits for its tasks to stop" : problem,
    connection.kind === "connecting" ? connection.error : "",
    typeof count === "string" ? count : "",
  ];
  return {
    ...InfoResponse.create(common),
    state: connection.kind === "connected" || isManager ? ACTIVE : PENDING,
    nodeId: identity.info.nodeId,
    clusterId: identity.info.clusterId,
    nodeAddr: splitHostPort(addresses.advertiseAddr, { flag: "--advertise-addr" }).host,
    advertiseAddr: addresses.advertiseAddr,
    isManager,
    managers,
    managerCount: members.filter((member) => !member.isLearner).length,
    nodeCount: typeof count === "string" ? 0 : count,
    managerList,
    history: manager?.history.reach(),
    redis: components.redis.status(),
    error: [...new Set(errors)].filter((text) => text !== "").join("; "),
  };
}

/** Returns the number of nodes (0 on a worker), or an error message if the cluster does not respond. */
async function countNodes(membership: Membership, clock: Clock): Promise<number | string> {
  const { manager } = membership;
  if (manager === undefined) return 0;
  try {
    const options = { clock, ms: NODES_MS, what: "fetching the nodes from the leader" };
    const caller = { kind: "local" } as const;
    const { nodes } = await withDeadline(options, (signal) =>
      collectPages(manager.control.listNodes({ filters: [] }, { caller, signal })),
    );
    return nodes.length;
  } catch (error) {
    return errorText(error);
  }
}
