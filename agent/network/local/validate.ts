// Validates local network specs and container attachments, and throws if they are invalid. Pure.

import { isIPv4 } from "node:net";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { parseAddress } from "../../../proto/base/ip.ts";
import type { NetworkPlace } from "../../../proto/gen/containers.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { NetworkSpec } from "../../../proto/gen/specs.ts";
import { ipamProblem, isHostAddress, mtuProblem } from "../../../proto/model/network/ipam.ts";
import { ALIASES_MAX, BRIDGE_DRIVER, MTU_OPTION, isValidAlias } from "../../../proto/model/network/driver.ts";
import { macOf } from "../mesh/plan.ts";
import { GATEWAY_MODE_OPTION } from "../../../proto/model/network/options.ts";
import { BRIDGE, HOST, NONE, type LocalNetworkRequest, OPTION, isPredefined } from "./network.ts";

export const INTERFACE_OPTION = "com.docker.network.endpoint.ifname";
const NAME = /^[^\p{Cc}\s/][^\p{Cc}/]{0,254}$/u;
const DEVICE = /^\w[\w.-]{0,14}$/;
const SWITCH = /^(0|1|f|t|false|true)$/i;
/** Matches unicast addresses only. */
const MAC = /^[0-9a-f][02468ace](:[0-9a-f]{2}){5}$/i;
const SPEC_BYTES_MAX = 262_144;

export function checkNetwork({ auxiliary, spec }: LocalNetworkRequest): void {
  const { driver, ipam, name } = spec;
  if (["bridge", "host", "none", "ingress", "default"].includes(name))
    throw new SwarmError("PermissionDenied", `operation is not permitted on predefined ${name} network`);
  if (!NAME.test(name) || name.startsWith("container:"))
    throw invalidValue(
      "name",
      name,
      'must be 1 to 255 characters, with no slash, and must not begin with "container:"',
    );
  if (driver === "host" || driver === "null")
    throw new SwarmError("PermissionDenied", `only one instance of "${driver}" network is allowed`);
  if (driver !== BRIDGE_DRIVER)
    throw invalidValue(
      "driver",
      driver,
      "local networks must use the bridge driver; overlay and macvlan networks need --scope swarm",
    );
  if (spec.ingress) throw invalidValue("driver", driver, "an ingress network must use the overlay driver");
  if (NetworkSpec.encode(spec).finish().byteLength > SPEC_BYTES_MAX)
    throw invalidValue("network", name, `labels and options must not exceed ${SPEC_BYTES_MAX} bytes`);
  for (const [key, value] of Object.entries(spec.options)) {
    const fault = optionError({ key, value }, spec);
    if (fault !== undefined) throw invalidValue(`option ${key}`, value, fault);
  }
  for (const config of ipam) {
    const fault = ipamProblem(config, { ipv6: spec.ipv6, isLocal: true });
    if (fault !== undefined) throw invalidValue(fault.field.replace("_", "-"), fault.value, fault.expected);
  }
  if (new Set(ipam.map(({ subnet }) => subnet.includes(":"))).size < ipam.length)
    throw invalidValue("network", name, "at most one IPv4 subnet and one IPv6 subnet are allowed");
  for (const address of Object.values(auxiliary))
    if (!ipam.some(({ subnet }) => isHostAddress({ subnet, address })))
      throw invalidValue("auxiliary address", address, "not in any subnet of the network");
}

/** As in Docker, unknown options are stored and displayed. */
function optionError(
  { key, value }: { readonly key: string; readonly value: string },
  spec: NetworkSpec,
): string | undefined {
  if (key === MTU_OPTION) return mtuProblem(value, spec);
  if (key === OPTION.device && !DEVICE.test(value))
    return "an interface name must be 1 to 15 letters, digits, _ . or -";
  if (key === OPTION.hostIp && !isIPv4(value)) return "must be an IPv4 address";
  if ((key === OPTION.icc || key === OPTION.masquerade) && !SWITCH.test(value)) return "must be true or false";
  if (key.startsWith(GATEWAY_MODE_OPTION) && !["nat", "nat-unprotected"].includes(value))
    return 'only "nat" is supported';
  return undefined;
}

export interface ResolvedAttachment {
  readonly place: NetworkPlace;
  readonly network: NetworkEntry;
  readonly scope: "local" | "swarm";
}

export function checkAttachments(attachments: readonly ResolvedAttachment[]): void {
  const seen = new Set<string>();
  for (const found of attachments) {
    const { id, name } = found.network;
    if (seen.has(id)) throw new SwarmError("PermissionDenied", `the container is already attached to network ${name}`);
    seen.add(id);
    checkAttachment(found);
  }
  if (attachments.length > 1 && seen.has(HOST.id)) throw hostNetworkChangeError();
  if (attachments.length > 1 && seen.has(NONE.id))
    throw invalid("container cannot be connected to multiple networks with one of the networks in private (none) mode");
}

export function hostNetworkChangeError(): SwarmError {
  return invalid("container cannot be disconnected from host network or connected to host network");
}

function checkAttachment({ network, place: attachment, scope }: ResolvedAttachment): void {
  const { aliases, mac } = attachment;
  if (aliases.length > 0 && network.id === BRIDGE.id)
    throw invalid("network-scoped alias is supported only for containers in user defined networks");
  if (aliases.length > ALIASES_MAX) throw invalid(`a container can have at most ${ALIASES_MAX} aliases on a network`);
  for (const alias of aliases)
    if (!isValidAlias(alias)) throw invalidValue("alias", alias, "must be 1 to 255 characters");
  if (mac !== "" && !MAC.test(mac))
    throw invalidValue("MAC address", mac, "must be a unicast address such as 02:42:ac:11:00:02");
  if (mac !== "" && scope === "swarm" && !isDerivedMac(mac, network))
    throw invalidValue("MAC address", mac, "on a cluster network it is derived from the IP address");
  const device = attachment.driverOptions[INTERFACE_OPTION];
  if (device !== undefined && !DEVICE.test(device))
    throw invalidValue("interface name", device, "must be 1 to 15 letters, digits, _ . or -");
  for (const [address, bits] of [
    [attachment.address, 32],
    [attachment.addressV6, 128],
  ] as const) {
    if (address === "") continue;
    if (parseAddress(address)?.bits !== bits) throw invalid(`invalid IPv${bits === 32 ? 4 : 6} address: ${address}`);
    if (isPredefined(network)) throw invalid("user specified IP address is supported on user defined networks only");
    if (!network.subnets.some((subnet) => isHostAddress({ subnet, address })))
      throw invalid(
        `no configured subnet of network ${network.name} (${network.subnets.join(", ")}) contains the IP address ${address}`,
      );
  }
}

/** Whether `inspect` may have reported this MAC address. It is then accepted, and derived again from the new IP address. */
function isDerivedMac(mac: string, { subnets }: NetworkEntry): boolean {
  const address = Buffer.from(mac.replaceAll(":", ""), "hex").subarray(2).join(".");
  return macOf(address) === mac.toLowerCase() && subnets.some((subnet) => isHostAddress({ subnet, address }));
}

function invalidValue(what: string, value: unknown, expected: string): SwarmError {
  return invalid(`invalid ${what} ${JSON.stringify(value).slice(0, 100)}: ${expected}`);
}
