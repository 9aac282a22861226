// `tsswarm network create`.

import { invalid } from "../../../proto/base/errors.ts";
import { covers, parseCidr, parseIpRange } from "../../../proto/base/ip.ts";
import { type IpamConfig, NetworkSpec } from "../../../proto/gen/specs.ts";
import { ipamOptionsOf } from "../../../proto/model/network/options.ts";
import { type Context, print, warn } from "../context.ts";
import { labelsOf } from "../options.ts";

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
  readonly ipamOpt?: readonly string[];
  readonly label?: readonly string[];
  readonly auxAddress?: readonly string[];
  readonly scope?: string;
}

/** Builds the spec from the flags. Pure. Throws InvalidArgument. */
export function networkSpec(name: string, options: CreateOptions): NetworkSpec {
  const { scope = "swarm" } = options;
  if (!["swarm", "local", ""].includes(scope))
    throw invalid(`invalid --scope "${scope}": must be swarm (all nodes) or local (this node only)`);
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
    ipamOptions: ipamOptionsOf(labelsOf(options.ipamOpt)),
  };
}

export async function createNetwork(context: Context, name: string, options: CreateOptions): Promise<void> {
  const spec = networkSpec(name, options);
  const { id, warnings } = await (
    await context.networks()
  ).create(spec, { auxiliary: labelsOf(options.auxAddress), scope: options.scope });
  for (const warning of warnings) warn(context, warning);
  print(context, id);
}

/** Assigns each range and gateway to the subnet that contains it. */
function subnetsOf({ gateway = [], ipRange = [], subnet = [] }: CreateOptions): readonly IpamConfig[] {
  if (subnet.length === 0 && gateway.length + ipRange.length > 0)
    throw invalid("every ip-range or gateway must have a corresponding subnet");
  const configs = subnet.map((text) => ({ subnet: text, ipRange: "", gateway: "" }));
  const place = (text: string, field: "gateway" | "ipRange"): void => {
    const range = parseIpRange(text);
    const found = configs.find((config) => {
      const whole = parseCidr(config.subnet);
      return whole !== undefined && range !== undefined && covers(whole, range);
    });
    const what = field === "gateway" ? "gateway" : "range";
    if (found === undefined) throw invalid(`no matching subnet for ${what} ${text}`);
    if (found[field] !== "")
      throw invalid(
        `cannot configure multiple ${what}s (${found[field]}, ${text}) on the same subnet (${found.subnet})`,
      );
    found[field] = text;
  };
  for (const text of ipRange) place(text, "ipRange");
  for (const text of gateway) place(text, "gateway");
  return configs;
}
