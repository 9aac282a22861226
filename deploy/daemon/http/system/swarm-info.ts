// The Swarm section of /info. On a manager that has lost quorum it still succeeds, and includes the error.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { InfoResponse } from "../../../../proto/gen/local.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { membershipJson } from "../../../docker/json/info.ts";
import type { Json } from "../../../docker/json/value.ts";
import type { Backend } from "../route.ts";
import { clusterJson } from "../swarm/cluster-json.ts";

const CLUSTER_MS = 5_000;

export async function swarmInfo(node: InfoResponse, { clock, control }: Backend, context: CallContext): Promise<Json> {
  // A worker knows only the addresses of its managers.
  const managers = node.isManager ? node.managerList : node.managers.map((addr) => ({ nodeId: "", addr }));
  const own = {
    ...membershipJson(node),
    RemoteManagers: listOrNull(managers.map(({ nodeId, addr }) => ({ NodeID: nodeId, Addr: addr }))),
  };
  if (node.nodeCount === 0) return own;
  try {
    const deadline = { clock, ms: CLUSTER_MS, what: "fetching the cluster from the leader", parent: context.signal };
    const cluster = await withDeadline(deadline, (signal) => control.getCluster({}, { ...context, signal }));
    return { ...own, Nodes: node.nodeCount, Managers: node.managerCount, Cluster: clusterJson(cluster) };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return { ...own, Error: error.message };
  }
}
