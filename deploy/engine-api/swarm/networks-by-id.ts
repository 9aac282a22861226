// Indexes the cluster's networks for the services and tasks that refer to them.

import { type WholeNetwork, wholeNetwork } from "../../../proto/model/objects.ts";
import { gather } from "../../../proto/rpc/pages.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Backend } from "../route.ts";

export async function networksById(
  request: ApiRequest,
  { control }: Backend,
): Promise<ReadonlyMap<string, WholeNetwork>> {
  const { networks } = await gather(control.listNetworks({ filters: [] }, request));
  return new Map(networks.map((network) => [network.id, wholeNetwork(network)]));
}
