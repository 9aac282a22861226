// `tsswarm network connect` and `disconnect`. A local container is connected while it runs. On a manager, a service
// with that name takes precedence, and its tasks are replaced as in an update.

import { invalid, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import { labelsOf } from "../options.ts";
import { runUpdate } from "../service/update.ts";

export interface ConnectOptions {
  readonly alias?: readonly string[];
  readonly ip?: readonly string[];
  readonly ip6?: readonly string[];
  readonly link?: readonly string[];
  readonly driverOpt?: readonly string[];
  readonly gwPriority?: string;
  readonly detach?: boolean;
}

interface Pair {
  readonly network: string;
  /** A service or a container. */
  readonly target: string;
}

export async function connect(context: Context, { network, target }: Pair, options: ConnectOptions): Promise<void> {
  const { alias = [], detach, driverOpt, gwPriority, ip = [], ip6 = [], link } = options;
  if (!(await isService(context, target))) {
    await (await context.networks()).connect(network, target, endpointJson(options));
    return;
  }
  if ((link ?? driverOpt ?? gwPriority) !== undefined)
    throw invalid(`--link, --driver-opt and --gw-priority are for containers, and ${target} is a service`);
  const fields = [
    `name=${network}`,
    ...alias.map((name) => `alias=${name}`),
    ...[...ip, ...ip6].map((address) => `ip=${address}`),
  ];
  await runUpdate(context, target, { networkAdd: [fields.join(",")], detach });
}

export async function disconnect(
  context: Context,
  { network, target }: Pair,
  { detach }: ConnectOptions,
): Promise<void> {
  if (await isService(context, target)) await runUpdate(context, target, { networkRm: [network], detach });
  else await (await context.networks()).disconnect(network, target);
}

function endpointJson({ alias, driverOpt, gwPriority = "0", ip = [], ip6 = [], link }: ConnectOptions): object {
  if (ip.length > 1 || ip6.length > 1) throw invalid("a container can have only one --ip and one --ip6 per network");
  if (!/^-?\d+$/.test(gwPriority)) throw invalid(`invalid --gw-priority "${gwPriority}": must be an integer`);
  return {
    Aliases: alias,
    Links: link,
    IPAMConfig: { IPv4Address: ip[0], IPv6Address: ip6[0] },
    DriverOpts: labelsOf(driverOpt),
    GwPriority: Number(gwPriority),
  };
}

/** A container named "db" takes precedence over a service whose ID starts with "db". */
async function isService(context: Context, ref: string): Promise<boolean> {
  if (!(await (await context.system()).isManager())) return false;
  const found = await (await context.control()).getService({ ref }, { signal: context.signal }).catch(absent);
  if (found?.spec?.name === ref) return true;
  const container = await context
    .containers()
    .then((containers) => containers.inspect(ref))
    .catch(absent);
  if (found === undefined && container === undefined)
    throw notFound(`service ${ref} not found: specify a service, or a container on this node`);
  return found !== undefined && container?.Name !== `/${ref}`;
}

function absent(error: unknown): undefined {
  if (!isSwarmError(error, "NotFound")) throw error;
}
