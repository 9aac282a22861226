// Indexes the cluster's networks for the services and tasks that refer to them.

import { type NormalizedNetwork, normalizeNetwork } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { ApiRequest } from "../server/request.ts";
import type { Backend } from "../route.ts";

export async function networksById(
  request: ApiRequest,
  { control }: Backend,
): Promise<ReadonlyMap<string, NormalizedNetwork>> {
  const { networks } = await collectPages(control.listNetworks({ filters: [] }, request));
  return new Map(networks.map((network) => [network.id, normalizeNetwork(network)]));
}
