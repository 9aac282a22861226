// What tsswarm adds to firewalld: a service for the cluster's ports, and a zone for our interfaces with its policies.
// All of it is permanent, so it applies after a reload or a reboot without waiting for the daemon.

import { isIP } from "node:net";
import {
  FIREWALLD_NAME as NAME,
  type Firewalld,
  type FirewalldSettings as Settings,
  firewalldList as listOf,
  firewalldPorts,
} from "../../../native/index.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { reloadFirewalld } from "./firewalld-reload.ts";

const text = (data: string): Settings[string] => ({ type: "s", data });
const list = (data: readonly string[]): Settings[string] => ({ type: "as", data });
const ports = (data: readonly (readonly string[])[]): Settings[string] => ({ type: "a(ss)", data });

const SERVICE: Settings = {
  description: text("Traffic between the nodes of a tsswarm cluster. Do not open it to the internet."),
  ports: ports([
    ...[DEFAULTS.clusterPort, DEFAULTS.imagePort, DEFAULTS.imagePortBesideDocker].map((port) => [`${port}`, "tcp"]),
    ...[DEFAULTS.dataPathPort, DEFAULTS.tunnelPort].map((port) => [`${port}`, "udp"]),
  ]),
};
/** Unlike Docker's zone, it does not have the target ACCEPT, which would open every port of the host to containers. */
const ZONE: Settings = {
  description: text("The interfaces of tsswarm's containers."),
  // Otherwise a zone with a source such as 10.0.0.0/8 would claim the containers' packets.
  ingress_priority: { type: "i", data: -1 },
  egress_priority: { type: "i", data: -1 },
};
const HOST_POLICY = `${NAME}-host`;
/** Our own tables filter what is forwarded. */
const POLICIES: Readonly<Record<string, Settings>> = {
  [`${NAME}-in`]: { ingress_zones: list(["ANY"]), egress_zones: list([NAME]), target: text("ACCEPT") },
  [`${NAME}-out`]: { ingress_zones: list([NAME]), egress_zones: list(["ANY"]), target: text("ACCEPT") },
  [HOST_POLICY]: { ingress_zones: list([NAME]), egress_zones: list(["HOST"]), target: text("CONTINUE") },
};
const METHODS = {
  zone: { find: "getZoneByName", read: "getSettings2", write: "update2" },
  policy: { find: "getPolicyByName", read: "getSettings", write: "update" },
} as const;

/** Only defines the service. The administrator decides who may use it. */
export async function ensureService(firewalld: Firewalld): Promise<void> {
  if (!(await firewalld.call<string[]>("config.getServiceNames")).includes(NAME))
    await firewalld.call("config.addService2", NAME, SERVICE);
}

/** Creates or updates the zone and its policies. A name that another zone already has stays there. */
export async function ensureZone(firewalld: Firewalld, own: readonly string[], logger: Logger): Promise<void> {
  if (!(await firewalld.call<string[]>("config.getZoneNames")).includes(NAME))
    await firewalld.call("config.addZone2", NAME, ZONE);
  const stored = await firewalld.call<string[]>("config.getPolicyNames");
  for (const [name, settings] of Object.entries(POLICIES))
    if (!stored.includes(name)) await firewalld.call("config.addPolicy", name, settings);

  const zones = await firewalld.activeZones();
  const taken = [...zones].flatMap(([name, zone]) => (name === NAME ? [] : listOf(zone, "interfaces")));
  // Our zone takes precedence, so its pattern would take the default bridge from a zone such as "trusted".
  if ([...zones.values()].some(trustsDefaultBridge)) taken.push("tsswarm+");
  const interfaces = list(own.filter((name) => !taken.includes(name)));
  const defaultZone = await firewalld.call<string>("getDefaultZone");
  const both = async (zone: string): Promise<Both> => ({
    permanent: await updatePermanent(firewalld, "zone", zone, {}),
    runtime: zones.get(zone) ?? {},
  });
  const access = hostAccess(await both(defaultZone), await both("trusted"));
  await updatePermanent(firewalld, "zone", NAME, { interfaces });
  await updatePermanent(firewalld, "policy", HOST_POLICY, access.permanent);

  const loaded = await firewalld.call<string[]>("policy.getPolicies");
  if (!Object.keys(POLICIES).every((name) => loaded.includes(name))) {
    logger.info(`reloading firewalld to activate the zone ${NAME}`);
    await reloadFirewalld(firewalld, zones, logger);
  }
  await firewalld.call("zone.setZoneSettings2", NAME, { interfaces });
  await firewalld.call("policy.setPolicySettings", HOST_POLICY, access.runtime);
}

function trustsDefaultBridge(zone: Settings): boolean {
  return zone["target"]?.data === "ACCEPT" && listOf(zone, "interfaces").includes("tsswarm0");
}

type Both = Readonly<Record<"permanent" | "runtime", Settings>>;

/** Copies what the default and trusted zones open, which containers would reach without a zone of their own. */
function hostAccess({ permanent, runtime }: Both, trusted: Both): Both {
  // Runtime-only rules are left out, because programs such as fail2ban add thousands.
  const rules = listOf(permanent, "rules_str").filter(
    (rule) => / (accept|reject|drop)\b/.test(rule) && listOf(runtime, "rules_str").includes(rule),
  );
  // firewalld fails to start if a stored policy names a service or address set that was deleted. So only ports and
  // the services of routes are stored, and only if no rule restricts them.
  const stored = rules.some(restricts) ? {} : permanent;
  return {
    permanent: {
      services: list(listOf(stored, "services").filter((name) => name === "http" || name === "https")),
      ports: ports(firewalldPorts(stored)),
      protocols: list([]),
      rich_rules: list(acceptSources(trusted.permanent)),
    },
    runtime: {
      services: list(listOf(runtime, "services")),
      ports: ports(firewalldPorts(runtime)),
      protocols: list(runtime["target"]?.data === "ACCEPT" ? ["tcp", "udp"] : listOf(runtime, "protocols")),
      rich_rules: list([...new Set([...rules, ...acceptSources(trusted.runtime)])]),
    },
  };
}

/** Leaves out MAC addresses and address sets, and a zone that the administrator has restricted. */
function acceptSources(zone: Settings): readonly string[] {
  if (zone["target"]?.data !== "ACCEPT" || listOf(zone, "rules_str").some(restricts)) return [];
  return listOf(zone, "sources").flatMap((source) => {
    const family = isIP(stripPrefixLength(source));
    return family === 0 ? [] : `rule family="ipv${family}" source address="${source}" accept`;
  });
}

function restricts(rule: string): boolean {
  return / (reject|drop)\b/.test(rule);
}

/** Writes the lists only if one differs. Returns the previous settings. */
async function updatePermanent(
  firewalld: Firewalld,
  kind: keyof typeof METHODS,
  name: string,
  lists: Settings,
): Promise<Settings> {
  const { find, read, write } = METHODS[kind];
  const path = await firewalld.call<string>(`config.${find}`, name);
  const found = await firewalld.callOn<Settings>({ path, method: `config.${kind}.${read}` });
  if (Object.keys(lists).some((key) => listOf(found, key).join() !== listOf(lists, key).join()))
    await firewalld.callOn({ path, method: `config.${kind}.${write}` }, lists);
  return found;
}
