// Reads a network create request from Docker's JSON. Pure.

import type { NetworkSpec } from "../../../proto/gen/specs.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER } from "../../../proto/model/network/driver.ts";
import { ipamOptionsOf } from "../../../proto/model/network/options.ts";
import type { Fields } from "./fields.ts";

export interface NetworkRequest {
  readonly scope: "local" | "swarm";
  readonly spec: NetworkSpec;
  /** Reserved addresses by name, without a prefix length. They are never assigned to containers. */
  readonly auxiliary: Readonly<Record<string, string>>;
}

export function readNetwork(body: Fields): NetworkRequest {
  const ipam = body.object("IPAM");
  const configs = ipam.objects("Config");
  const driver = body.string("Driver") || BRIDGE_DRIVER;
  const usual = driver === OVERLAY_DRIVER ? "swarm" : "local";
  const scope = body.choice("Scope", { "": usual, local: "local", swarm: "swarm", global: "swarm" } as const);
  const auxiliary = configs.flatMap((config) => Object.entries(config.stringMap("AuxiliaryAddresses")));
  if (!["", "default"].includes(ipam.string("Driver"))) throw ipam.invalid("Driver", "IPAM plugins are not supported");
  if (body.has("EnableIPv4") && !body.boolean("EnableIPv4"))
    throw body.invalid("EnableIPv4", "IPv4 cannot be disabled");
  if (body.boolean("ConfigOnly") || body.object("ConfigFrom").string("Network") !== "")
    throw body.invalid("ConfigFrom", "config-only networks are not supported: set the subnet on the network itself");
  const values = ipam.stringMap("Options");
  const spec = {
    name: body.string("Name"),
    driver,
    labels: body.stringMap("Labels"),
    options: body.stringMap("Options"),
    internal: body.boolean("Internal"),
    attachable: body.boolean("Attachable"),
    ingress: body.boolean("Ingress"),
    ipv6: body.boolean("EnableIPv6"),
    ipam: configs
      .map((each) => ({
        subnet: each.string("Subnet"),
        ipRange: each.string("IPRange"),
        gateway: each.string("Gateway"),
      }))
      .filter(({ gateway, ipRange, subnet }) => subnet + ipRange + gateway !== ""),
    // As in Docker, only a local network stores an empty map.
    ipamOptions: scope === "local" && ipam.has("Options") ? { values } : ipamOptionsOf(values),
  };
  return { scope, spec, auxiliary: Object.fromEntries(auxiliary) };
}
