// `tsswarm network create`.

import { SwarmError } from "../../../proto/base/errors.ts";
import { covers, parseCidr, parseIpRange } from "../../../proto/base/ip.ts";
import { type IpamConfig, NetworkSpec } from "../../../proto/gen/specs.ts";
import { type Context, print, warn } from "../context.ts";
import { labelsOf } from "../options.ts";
import { isOnManager } from "./machine.ts";

export interface CreateOptions {
  readonly driver?: string;
  readonly subnet?: readonly string[];
  readonly gateway?: readonly string[];
  readonly ipRange?: readonly string[];
  readonly internal?: boolean;
  readonly attachable?: boolean;
  readonly ingress?: boolean;
  readonly ipv6?: boolean;
  readonly opt?: readonly string[];
  readonly label?: readonly string[];
  readonly auxAddress?: readonly string[];
  readonly scope?: string;
}

/** What a command line asks for. Pure. Throws InvalidArgument. */
export function networkSpec(name: string, options: CreateOptions): NetworkSpec {
  const { scope = "swarm" } = options;
  if (!["swarm", "local", ""].includes(scope))
    throw new SwarmError(
      "InvalidArgument",
      `invalid --scope "${scope}": it is swarm, the same on every node, or local, on this machine alone`,
    );
  return {
    ...NetworkSpec.create({ name }),
    driver: options.driver ?? "",
    internal: options.internal === true,
    attachable: options.attachable === true,
    ingress: options.ingress === true,
    ipv6: options.ipv6 === true,
    options: labelsOf(options.opt),
    labels: labelsOf(options.label),
    ipam: subnetsOf(options),
  };
}

export async function createNetwork(context: Context, name: string, options: CreateOptions): Promise<void> {
  const spec = networkSpec(name, options);
  if (options.scope === "local" || !(await isOnManager(context))) {
    const body = requestJson(spec, options);
    print(
      context,
      (await (await context.engine()).call<{ readonly Id: string }>("POST /networks/create", { body })).Id,
    );
    return;
  }
  if (options.auxAddress !== undefined)
    throw new SwarmError(
      "InvalidArgument",
      "--aux-address is for --scope local: keep such addresses out of --ip-range",
    );
  const control = await context.control();
  const { network, warnings } = await control.createNetwork({ spec }, { signal: context.signal });
  for (const warning of warnings) warn(context, warning);
  print(context, network?.id ?? "");
}

function requestJson(spec: NetworkSpec, { auxAddress, scope }: CreateOptions): object {
  const subnets = spec.ipam.map(({ gateway, ipRange, subnet }) => ({
    Subnet: subnet,
    IPRange: ipRange,
    Gateway: gateway,
  }));
  return {
    Name: spec.name,
    Driver: spec.driver,
    Scope: scope,
    Internal: spec.internal,
    Attachable: spec.attachable,
    Ingress: spec.ingress,
    EnableIPv6: spec.ipv6,
    Options: spec.options,
    Labels: spec.labels,
    IPAM: { Config: [...subnets, { AuxiliaryAddresses: labelsOf(auxAddress) }] },
  };
}

/** Ranges and gateways go to the subnet that they are in. */
function subnetsOf({ gateway = [], ipRange = [], subnet = [] }: CreateOptions): readonly IpamConfig[] {
  if (subnet.length === 0 && gateway.length + ipRange.length > 0)
    throw new SwarmError("InvalidArgument", "every ip-range or gateway must have a corresponding subnet");
  const configs = subnet.map((text) => ({ subnet: text, ipRange: "", gateway: "" }));
  const place = (text: string, field: "gateway" | "ipRange"): void => {
    const range = parseIpRange(text);
    const found = configs.find((config) => {
      const whole = parseCidr(config.subnet);
      return whole !== undefined && range !== undefined && covers(whole, range);
    });
    const what = field === "gateway" ? "gateway" : "range";
    if (found === undefined) throw new SwarmError("InvalidArgument", `no matching subnet for ${what} ${text}`);
    if (found[field] !== "")
      throw new SwarmError(
        "InvalidArgument",
        `cannot configure multiple ${what}s (${found[field]}, ${text}) on the same subnet (${found.subnet})`,
      );
    found[field] = text;
  };
  for (const text of ipRange) place(text, "ipRange");
  for (const text of gateway) place(text, "gateway");
  return configs;
}
