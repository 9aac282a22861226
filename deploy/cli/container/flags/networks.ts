// Parses the short and long forms of --network, and the flags that configure the first network.

import { isIP } from "node:net";
import { invalid } from "../../../../proto/base/errors.ts";
import { labelsOf } from "../../options.ts";
import { parseCsvFields } from "../../../../proto/base/csv.ts";
import { integer } from "./field.ts";

export interface NetworkFlags {
  readonly network?: readonly string[];
  readonly net?: readonly string[];
  readonly networkAlias?: readonly string[];
  readonly netAlias?: readonly string[];
  readonly ip?: string;
  readonly ip6?: string;
  readonly macAddress?: string;
}

const KEYS = ["name", "alias", "ip", "ip6", "mac-address", "driver-opt", "gw-priority"];

export function networks(flags: NetworkFlags): { readonly mode: string; readonly endpoints: object } {
  const [first = "default", ...others] = [...(flags.network ?? []), ...(flags.net ?? [])];
  const main = endpointOf(first === "" ? "default" : first, flags);
  const all = [main, ...others.map((text) => endpointOf(text))];
  const twice = all.find(([name], at) => all.findIndex(([other]) => other === name) < at);
  if (twice !== undefined) throw invalid(`network "${twice[0]}" is specified multiple times`);
  const [mode] = main;
  return { mode, endpoints: Object.fromEntries(all.filter(([name]) => !name.startsWith("container:"))) };
}

/** Parses "NAME" or "name=NAME,alias=db,ip=...". Throws InvalidArgument. */
export function endpointOf(text: string, flags: NetworkFlags = {}): readonly [name: string, settings: object] {
  const fields = text.includes("=") ? parseCsvFields(text) : [{ key: "name", value: text }];
  const strange = fields.find(({ key }) => !KEYS.includes(key));
  if (strange !== undefined) throw invalid(`invalid field key ${strange.key}: must be one of ${KEYS.join(", ")}`);
  const all = (wanted: string): string[] => fields.filter(({ key }) => key === wanted).map(({ value = "" }) => value);
  const one = (key: string, flagged?: string): string | undefined => {
    const own = all(key).at(-1);
    if (own !== undefined && flagged !== undefined)
      throw invalid(`conflicting options: cannot specify both --${key} and ${key}= in --network`);
    return own ?? flagged;
  };
  const name = one("name");
  if (name === undefined) throw invalid("network name/id is not specified");
  const settings = {
    Aliases: [...all("alias"), ...(flags.networkAlias ?? []), ...(flags.netAlias ?? [])],
    IPAMConfig: { IPv4Address: one("ip", flags.ip), IPv6Address: one("ip6", flags.ip6) },
    MacAddress: one("mac-address", flags.macAddress),
    DriverOpts: labelsOf(all("driver-opt")),
    GwPriority: integer(-(2 ** 31))(one("gw-priority") ?? "0"),
  };
  return [name, settings];
}

/** Validates an IP address and strips the optional brackets of an IPv6 address. */
export function address(text: string): string {
  const bare = text.replace(/^\[(.*)\]$/, "$1");
  if (isIP(bare) === 0) throw invalid(`${text} is not an IP address`);
  return bare;
}

export function extraHost(text: string): string {
  const [, name, ip = ""] = /^([^:=]+)[:=](.+)$/.exec(text) ?? [];
  if (name === undefined) throw invalid("it must be HOST:IP");
  return `${name}:${ip === "host-gateway" ? ip : address(ip)}`;
}
