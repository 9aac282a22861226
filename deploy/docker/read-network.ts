// A network that is to be made, from Docker's JSON. Pure.

import type { NetworkSpec } from "../../proto/gen/specs.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER } from "../../proto/model/network-driver.ts";
import type { Fields } from "./fields.ts";

export interface AskedNetwork {
  readonly scope: "local" | "swarm";
  readonly spec: NetworkSpec;
  /** Bare addresses that no container is to get, by what has them. */
  readonly auxiliary: Readonly<Record<string, string>>;
}

export function readNetwork(body: Fields): AskedNetwork {
  const ipam = body.object("IPAM");
  const configs = ipam.objects("Config");
  const driver = body.string("Driver") || BRIDGE_DRIVER;
  const usual = driver === OVERLAY_DRIVER ? "swarm" : "local";
  const scope = body.choice("Scope", { "": usual, local: "local", swarm: "swarm", global: "swarm" } as const);
  const auxiliary = configs.flatMap((config) => Object.entries(config.stringMap("AuxiliaryAddresses")));
  if (scope === "swarm" && auxiliary.length > 0)
    throw ipam.invalid(
      "Config",
      "networks of the cluster have no auxiliary addresses: keep them out of its --ip-range",
    );
  if (!["", "default"].includes(ipam.string("Driver"))) throw ipam.invalid("Driver", "there are no IPAM plug-ins");
  if (body.has("EnableIPv4") && !body.boolean("EnableIPv4")) throw body.invalid("EnableIPv4", "every network has IPv4");
  if (body.boolean("ConfigOnly") || body.object("ConfigFrom").string("Network") !== "")
    throw body.invalid("ConfigFrom", "config-only networks are not supported: give the network itself its subnet");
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
  };
  return { scope, spec, auxiliary: Object.fromEntries(auxiliary) };
}
