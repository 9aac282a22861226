// `tsswarm network ls`.

import { PREDEFINED_NETWORKS } from "../../../proto/model/network-driver.ts";
import { wholeNetwork } from "../../../proto/model/objects.ts";
import { gather } from "../../../proto/rpc/pages.ts";
import { type ListedNetwork, networkFactsJson } from "../../docker/network.ts";
import type { Context } from "../context.ts";
import { labelTexts } from "../format/labels.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { engineIfAny, isOnManager, listed } from "./machine.ts";

const COLUMNS: Columns = [
  ["NETWORK ID", "ID"],
  ["NAME", "Name"],
  ["DRIVER", "Driver"],
  ["SCOPE", "Scope"],
];

/** Ids in tables are cut to this length, as docker's. */
const SHORT_ID = 12;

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
  const { filter } = options;
  const networks = await ((await isOnManager(context))
    ? ofManager(context, options)
    : listed(await context.engine(), filter));
  const rows = networks
    .toSorted((a, b) => Number(a.Name > b.Name) - Number(a.Name < b.Name))
    .map((each) => networkRow(each, options.trunc !== false));
  context.stdout.write(formatList({ rows, columns: COLUMNS, id: "ID" }, options));
}

/** The cluster's, and those that people made on this machine, of which there is no history. */
async function ofManager(
  context: Context,
  { at, filter }: Parameters<typeof listNetworks>[1],
): Promise<readonly ListedNetwork[]> {
  const control = await context.control();
  const { networks } = await gather(control.listNetworks({ filters: filtersOf(filter) }, { signal: context.signal }));
  const known = at === undefined ? await listed(await engineIfAny(context), filter) : [];
  const own = known.filter(({ Name, Scope }) => Scope === "local" && !PREDEFINED_NETWORKS.includes(Name));
  return [...networks.map((network) => networkFactsJson(wholeNetwork(network))), ...own];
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
