// `tsswarm network ls`.

import type { ListedNetwork } from "../../docker/json/network.ts";
import { listClusterNetworks } from "../../client/api/networks.ts";
import type { Context } from "../context.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { type Columns, type Row, printList } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { SHORT_ID } from "../../client/describe/table.ts";

const COLUMNS: Columns = [
  ["NETWORK ID", "ID"],
  ["NAME", "Name"],
  ["DRIVER", "Driver"],
  ["SCOPE", "Scope"],
];

export async function listNetworks(
  context: Context,
  options: {
    readonly at?: string;
    readonly filter?: readonly string[];
    readonly format?: string;
    readonly quiet?: boolean;
    readonly trunc?: boolean;
  },
): Promise<void> {
  const filters = filtersOf(options.filter);
  // Local networks have no history.
  const networks = await (options.at === undefined
    ? (await context.networks()).list(filters, { clusterView: true })
    : listClusterNetworks(context, filters));
  const rows = networks
    .toSorted((a, b) => Number(a.Name > b.Name) - Number(a.Name < b.Name))
    .map((each) => networkRow(each, options.trunc !== false));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
}

function networkRow(network: ListedNetwork, cut: boolean): Row {
  const { Driver, Id, Name, Scope } = network;
  return {
    ID: cut ? Id.slice(0, SHORT_ID) : Id,
    Name,
    Driver,
    Scope,
    IPv4: "true",
    IPv6: String(network.EnableIPv6),
    Internal: String(network.Internal),
    Labels: labelTexts(network.Labels).join(","),
    CreatedAt: network.Created,
  };
}
