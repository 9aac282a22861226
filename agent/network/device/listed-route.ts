// Lists a task's default route on eth0, as under Compose, because programs advertise the address of that route's
// interface and peers reach only eth0's. Its network has no router, so policy rules still send the packets through the
// node's bridge or the ingress network. The rules also record, across daemons, which namespaces are set up this way.

import { rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { MESH } from "../mesh/constants.ts";
import type { NamespaceClient } from "../mesh/namespace-client.ts";

const { MAIN_TABLE, addRule, deleteRule, dumpRoutes, dumpRules, putRoute, routesOf, rulesOf } = rtnetlinkRouting;
const family = rtnetlink.AF.INET;
const EVERYWHERE = "0.0.0.0/0";
/** Has the route that packets take. */
const EXIT_TABLE = 102;
/** No rule uses it. It keeps the mesh from taking eth0 for the bridge, as a macvlan interface's own table does. */
const LISTED_TABLE = 103;
const RULES: readonly rtnetlinkRouting.Rule[] = [
  // It precedes the rule that sends the replies to routers through the main table.
  { family, priority: 99, table: EXIT_TABLE, to: `${MESH.host.v4}/32` },
  { family, priority: 32_764, table: MAIN_TABLE, skipsDefaultRoute: true },
  { family, priority: 32_765, table: EXIT_TABLE },
];

/** Call this once for a new namespace. Nothing changes until `listOnEth0`. */
export function beginListing(space: NamespaceClient, pid: number): Promise<void> {
  return space.ensure({ pid }, RULES.map(addRule));
}

/** Call this whenever the default route or eth0 may have been replaced. Returns whether it changed a route. */
export async function listOnEth0(space: NamespaceClient, pid: number): Promise<boolean> {
  const { exit, main } = await defaultRoutes(space, pid);
  const links = rtnetlink.linksOf(await space.list({ pid }, rtnetlink.dumpLinks()));
  const eth0 = links.find(({ name, up }) => name === "eth0" && up)?.index;
  const real = main ?? exit;
  // The rules are read last, because `endListing` may have run meanwhile.
  if (eth0 === undefined || real === undefined || real.index === eth0 || !(await hasRules(space, pid))) return false;
  const listed = [LISTED_TABLE, MAIN_TABLE].map((table) => putRoute({ ...real, index: eth0, table }));
  await space.route({ pid }, [putRoute({ ...real, table: EXIT_TABLE }), ...listed]);
  return true;
}

/** A container that manages the namespace, such as a VPN's sidecar, builds its routes and rules on the real route. */
export async function endListing(space: NamespaceClient, pid: number): Promise<void> {
  if (!(await hasRules(space, pid))) return;
  const { exit } = await defaultRoutes(space, pid);
  await space.route({ pid }, [...(exit === undefined ? [] : [putRoute(exit)]), ...RULES.map(deleteRule)]);
}

async function hasRules(space: NamespaceClient, pid: number): Promise<boolean> {
  const found = rulesOf(await space.list({ pid }, dumpRules(family)));
  return RULES.every(({ priority, table }) => found.some((rule) => rule.priority === priority && rule.table === table));
}

async function defaultRoutes(
  space: NamespaceClient,
  pid: number,
): Promise<Readonly<Record<"exit" | "main", rtnetlinkRouting.Route | undefined>>> {
  const routes = routesOf(await space.list({ pid }, dumpRoutes(family)));
  const defaultIn = (table: number): rtnetlinkRouting.Route | undefined => {
    const { index, via } = routes.find((route) => route.to === EVERYWHERE && route.table === table) ?? {};
    return index === undefined || via === undefined ? undefined : { to: EVERYWHERE, index, via, onlink: true };
  };
  return { exit: defaultIn(EXIT_TABLE), main: defaultIn(MAIN_TABLE) };
}
