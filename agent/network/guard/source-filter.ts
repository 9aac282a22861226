// Applies the source filter in a container's namespace. Only CAP_NET_ADMIN can change it there, the host's firewall does
// not affect it, and it ends with the namespace. Whether its table exists is the only record of whether it applies.

import { nftables, rtnetlink } from "../../../native/index.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { NamespaceClient } from "../mesh/namespace-client.ts";
import { type FilteredInterface, SOURCE_TABLE, interfaceMessages } from "./source-rules.ts";

export async function isFiltered(space: NamespaceClient, pid: number): Promise<boolean> {
  const tables = nftables.tablesOf(await space.nftList({ pid }, nftables.dumpTables()));
  return tables.some(({ family, table }) => family === SOURCE_TABLE.family && table === SOURCE_TABLE.table);
}

/** Call this before a new interface is up. */
export async function filterInterface(
  space: NamespaceClient,
  pid: number,
  device: Omit<FilteredInterface, "index">,
): Promise<void> {
  const [hasFilter, list] = await Promise.all([isFiltered(space, pid), space.list({ pid }, rtnetlink.dumpLinks())]);
  if (!hasFilter) return;
  const index = rtnetlink.linksOf(list).find(({ name }) => name === device.name)?.index;
  if (index === undefined) throw unavailable(`interface ${device.name} was deleted while it was being created`);
  await space.nft({ pid }, interfaceMessages({ ...device, index }));
}
