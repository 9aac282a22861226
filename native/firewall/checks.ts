// Checks whether the host's firewall lets containers and other nodes through, for `tsswarm doctor` and for warnings.

import { networkInterfaces } from "node:os";
import { errorText } from "../../proto/base/errors.ts";
import { NETLINK_NETFILTER, NetlinkSocket } from "../network/netlink.ts";
import { HOOK, baseChainsOf, chainsOf, dumpChains, dumpTables, tablesOf } from "../network/nftables.ts";
import {
  FIREWALLD_NAME,
  FIREWALLD_TABLE,
  Firewalld,
  type FirewalldSettings,
  firewalldList,
  firewalldPorts,
} from "./firewalld.ts";

/** firewalld has this chain only with StrictForwardPorts. */
const STRICT_CHAIN = "filter_FORWARD_dnat";

interface ClusterPort {
  readonly port: number;
  /** The one that our firewalld service opens. */
  readonly defaultPort: number;
}

/** Describes the problem and its fix. `table` is the nftables table name. */
export function ownedFirewallMessage(table: string): string {
  return `nftables table ${table} is owned by the host's firewall and cannot be modified, so container traffic that it drops stays blocked: configure that firewall to accept forwarded traffic from and to the interfaces tsswarm0, tsm0, tsd* and tsnet*`;
}

/** Describes the most serious problem and its fix, if there is one. */
export function firewallProblem(clusterPort: ClusterPort, signal: AbortSignal): Promise<string | undefined> {
  return findProblem(clusterPort, signal).catch(errorText);
}

async function findProblem(clusterPort: ClusterPort, signal: AbortSignal): Promise<string | undefined> {
  const chains = dump(dumpChains(0));
  const forward = baseChainsOf(chains).filter(({ hook }) => hook === HOOK.FORWARD);
  const tables = tablesOf(dump(dumpTables())).filter((each) =>
    forward.some(({ family, table }) => family === each.family && table === each.table),
  );
  const firewalld = tables.find(({ table }) => table === FIREWALLD_TABLE.table);
  const closed = tables.find((each) => each.isOwned && each !== firewalld);
  if (closed !== undefined) return ownedFirewallMessage(closed.table);
  if (firewalld === undefined) return undefined;
  const zones = await (await Firewalld.open(signal)).activeZones();
  if (firewalld.isOwned && chainsOf(chains).some(({ chain }) => chain === STRICT_CHAIN))
    return "firewalld blocks published ports; set StrictForwardPorts=no in /etc/firewalld/firewalld.conf, then: firewall-cmd --reload";
  // Before the daemon's first start, both the zone and the bridge are missing.
  if (firewalld.isOwned && !zones.has(FIREWALLD_NAME) && "tsswarm0" in networkInterfaces())
    return `firewalld blocks containers until tsswarmd adds the zone ${FIREWALLD_NAME}; see journalctl -u tsswarmd`;
  return [...zones].some(([name, zone]) => name !== "docker" && mayAdmitNodes(zone, clusterPort))
    ? undefined
    : closedPortsMessage(clusterPort);
}

function closedPortsMessage({ defaultPort, port }: ClusterPort): string {
  const custom = port === defaultPort ? [] : [`port port=${port} protocol=tcp`];
  const rules = [`service name=${FIREWALLD_NAME}`, ...custom].map(
    (what) => `--add-rich-rule 'rule family=ipv4 source address=SUBNET ${what} accept'`,
  );
  return `firewalld blocks other nodes; to allow those in SUBNET, run: firewall-cmd --permanent ${rules.join(" ")} && firewall-cmd --reload`;
}

/** An estimate, because the other nodes' addresses are unknown here. `network doctor` tests the real paths. */
function mayAdmitNodes(zone: FirewalldSettings, { defaultPort, port }: ClusterPort): boolean {
  const names = [`${port}`, ...(port === defaultPort ? [FIREWALLD_NAME, "docker-swarm"] : [])];
  const covers = ([range = ""]: readonly string[]): boolean => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return first <= port && port <= last;
  };
  const admits = (rule: string): boolean =>
    rule.endsWith(" accept") && (!/ (service|port) /.test(rule) || names.some((name) => rule.includes(`"${name}"`)));
  return (
    zone["target"]?.data === "ACCEPT" ||
    firewalldList(zone, "services").some((name) => names.includes(name)) ||
    firewalldPorts(zone).some(covers) ||
    firewalldList(zone, "rules_str").some(admits)
  );
}

function dump(request: ReturnType<typeof dumpTables>): ReturnType<NetlinkSocket["run"]> {
  const socket = new NetlinkSocket(NETLINK_NETFILTER);
  try {
    return socket.run([request]);
  } finally {
    socket.close();
  }
}
