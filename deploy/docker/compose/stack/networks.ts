// Converts a stack's networks and each service's attachments. As in Docker, only networks that a service uses are
// created, a service without networks joins "default", and its key in the file is its alias on each network.

import { asWarning } from "../../../../proto/base/warning.ts";
import { NetworkAttachmentConfig, NetworkSpec } from "../../../../proto/gen/specs.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER, PREDEFINED_NETWORKS } from "../../../../proto/model/network/driver.ts";
import { ipamOptionsOf, missingProtection } from "../../../../proto/model/network/options.ts";
import { type Named, mapNamed, own, locationOf, errorAt, sortedBy } from "../location.ts";
import { networksOf } from "../schema/model.ts";
import type { Attachment, Network, Service } from "../types.ts";
import {
  type StackScope,
  fullName,
  loseIgnored,
  warnIgnored,
  isSet,
  createMessage,
  orDefault,
  stackLabels,
} from "./scope.ts";

const NO_SETTING = "service network attachments do not support this setting";
/** A host in a URL, after an option or before a port. A bare word would also match the user in `pg_isready -U postgres`. */
const HOST_IN_COMMAND = /(?:\/\/|\/dev\/tcp\/|@|\s-h ?|host[= ])([\w.-]+)|[\s"'=]([\w.-]+)(?=[: ]\d)/g;

/** The specs of the networks that the stack creates. `used` holds the full names of those that its services use. */
export function networkSpecs(used: ReadonlySet<string>, scope: StackScope): readonly NetworkSpec[] {
  const declared: Named<Network> = { default: {}, ...scope.model.networks };
  const byName = new Map(Object.entries(declared).map(([key, network]) => [fullName(scope, key, network), network]));
  const made = [...byName].filter(
    ([name, { external }]) => used.has(name) && external !== true && !PREDEFINED_NETWORKS.includes(name),
  );
  return sortedBy(made, ([name]) => name).map(([name, network]) =>
    orDefault(scope, network, (each) => networkSpec(name, each, scope)),
  );
}

function networkSpec(name: string, network: Network, scope: StackScope): NetworkSpec {
  const { ipam = {}, driver_opts: written = {} } = network;
  const driver = (network.driver ?? "") || OVERLAY_DRIVER;
  if (driver === BRIDGE_DRIVER)
    scope.notes.add(
      locationOf(network, "driver"),
      asWarning(
        "bridge-network",
        'a bridge network connects only the tasks on the same node: deploy with "tsswarm up", or use driver: overlay',
      ),
    );
  // The managers check this too, but do not know the line.
  const options = mapNamed(written, (value, key) => {
    const missing = missingProtection(driver, [key, value]);
    if (missing !== undefined) throw errorAt(locationOf(written, key), `network ${name}: ${missing}`);
    return value;
  });
  if (ipam.driver !== "default") warnIgnored(scope, ipam, { driver: "the managers allocate addresses" });
  for (const each of ipam.config ?? []) loseIgnored(scope, each, { aux_addresses: "use ip_range to exclude them" });
  if (network.enable_ipv4 === false)
    scope.reading.losses.add(locationOf(network, "enable_ipv4"), {
      setting: "enable_ipv4",
      message: "enable_ipv4 is ignored: IPv4 cannot be disabled",
    });
  return createMessage(NetworkSpec, {
    name,
    labels: stackLabels(scope, network.labels),
    driver,
    options,
    internal: network.internal,
    attachable: network.attachable,
    ipv6: network.enable_ipv6 ?? ipam.config?.some(({ subnet = "" }) => subnet.includes(":")),
    ipam: ipam.config?.filter(isSet).map(({ subnet, ip_range: ipRange, gateway }) => ({ subnet, ipRange, gateway })),
    ipamOptions: ipamOptionsOf(mapNamed(ipam.options ?? {}, (value) => value)),
  });
}

interface Member {
  readonly key: string;
  readonly service: Service;
  /** Only replicated services have slots that can take fixed addresses. */
  readonly isReplicated: boolean;
}

export function attachmentsOf(member: Member, scope: StackScope): readonly NetworkAttachmentConfig[] {
  const { service } = member;
  if (service.networkOf !== undefined) return [];
  const alone = networkOfMode(service, scope);
  if (alone !== undefined) return [createMessage(NetworkAttachmentConfig, { target: alone })];
  // The two differ if the name was shortened, and discovery recognizes the second.
  const keys = new Set([member.key, fullName(scope, member.key).slice(scope.stack.length + 1)]);
  const attachments = networksOf(service).map((key) => {
    const target = fullName(scope, key, own(scope.model.networks, key));
    const attachment = own(service.networks, key) ?? {};
    const unknown = ["interface_name", "link_local_ips", "mac_address", "gw_priority"];
    loseIgnored(scope, attachment, Object.fromEntries(unknown.map((each) => [each, NO_SETTING])));
    warnIgnored(scope, attachment, { priority: NO_SETTING });
    const aliases = [...(attachment.aliases ?? []), ...(PREDEFINED_NETWORKS.includes(target) ? [] : keys)];
    return createMessage(NetworkAttachmentConfig, {
      target,
      aliases: scope.reading.isUp ? [...new Set(aliases)] : aliases,
      driverOptions: mapNamed(attachment.driver_opts ?? {}, (value) => value),
      addresses: addressesOf(attachment, member, scope),
    });
  });
  if (!scope.reading.isUp)
    warnOwnName(service, [fullName(scope, member.key), ...attachments.flatMap(({ aliases }) => aliases)], scope);
  return sortedBy(attachments, ({ target }) => target);
}

function warnOwnName({ healthcheck = {}, hostname }: Service, names: readonly string[], { notes }: StackScope): void {
  const command = healthcheck.disable === true ? "" : (healthcheck.test ?? []).join(" ");
  const hosts = [...command.toLowerCase().matchAll(HOST_IN_COMMAND)].map((match) => match[1] ?? match[2]);
  // The hostname is in /etc/hosts.
  const name = names.find((each) => each !== hostname && hosts.includes(each.toLowerCase()));
  if (name !== undefined)
    notes.add(
      locationOf(healthcheck, "test"),
      asWarning(
        "health-check-own-name",
        `the health check calls ${name}, a name that reaches the task only once it is healthy: deploy with "tsswarm up", or call localhost`,
      ),
    );
}

/**
 * `docker stack` ignores network_mode, and its files rely on the default network. Modes that isolate the container are
 * never ignored.
 */
function networkOfMode(service: Service, scope: StackScope): string | undefined {
  const { network_mode: mode = "" } = service;
  if (mode === "none" || (mode === "host" && scope.reading.dialect === "compose")) return mode;
  if (/^(service|container):/.test(mode))
    throw errorAt(
      locationOf(service, "network_mode"),
      `network_mode ${mode} is not supported: use "tsswarm up", or remove it to give the service its own addresses and external access`,
    );
  (["bridge", "default"].includes(mode) ? warnIgnored : loseIgnored)(scope, service, {
    network_mode: `use networks, with the external network host for the node's own network, or "tsswarm up"`,
  });
  return undefined;
}

function addressesOf(attachment: Attachment, { isReplicated }: Member, scope: StackScope): readonly string[] {
  const reason = "connect to the service by name";
  loseIgnored(scope, attachment, { ipv6_address: reason });
  const { ipv4_address: address = "" } = attachment;
  if (address !== "" && isReplicated && scope.reading.dialect === "compose") return [address];
  loseIgnored(scope, attachment, { ipv4_address: reason });
  return [];
}
