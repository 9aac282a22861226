// Tells users how to open the published ports that nodes' firewalls keep closed.

import { shortList } from "../../base/text.ts";
import { type WarningText, asWarning } from "../../base/warning.ts";
import type { NodeFirewall } from "../../gen/objects.ts";
import type { PortConfig } from "../../gen/specs.ts";
import { firewallFailureText } from "./firewall.ts";
import { DYNAMIC, PROTOCOL_NUMBER, protocolName } from "./port.ts";

type Port = Pick<PortConfig, "protocol" | "publishedPort">;

export interface FirewallHost {
  readonly name: string;
  readonly firewall: NodeFirewall | undefined;
}

/** Returns one message for each set of nodes that need the same step. Port 0 is one that is not chosen yet. */
export function closedPortWarnings(
  owner: string,
  hosts: readonly (FirewallHost & { ports: readonly Port[] })[],
): WarningText[] {
  const closed = hosts.flatMap(({ firewall, name, ports }) =>
    firewall === undefined ? [] : adviceFor(firewall, ports).map((advice) => ({ ...advice, name })),
  );
  return [...Map.groupBy(closed, ({ step, what }) => what + step).values()].map((same) => {
    const names = shortList(same.map(({ name }) => name).sort(), 10);
    return asWarning("port-closed", `${same[0]?.what ?? ""} of ${owner} on ${names}; ${same[0]?.step ?? ""}`);
  });
}

function adviceFor(firewall: NodeFirewall, ports: readonly Port[]): { readonly what: string; readonly step: string }[] {
  const { error, name } = firewall;
  const closed = ports.filter((port) => !isAllowed(firewall, port));
  if (closed.length === 0) return [];
  if (error !== undefined) return [{ what: "tsswarm closes the published ports", step: firewallFailureText(error) }];
  const ranges = rangesOf(closed.filter(({ publishedPort }) => publishedPort !== 0));
  const command =
    name === "ufw"
      ? ranges.map((range) => `ufw allow ${range.replace("-", ":")}`).join(" && ")
      : `firewall-cmd --permanent ${ranges.map((range) => `--add-port ${range}`).join(" ")} && firewall-cmd --reload`;
  const known = { what: `${name} blocks port ${ranges.join(", ")}`, step: `to open it, run there: ${command}` };
  const dynamic = { what: `${name} blocks the dynamic ports`, step: "allow them there once they are chosen" };
  return [...(ranges.length > 0 ? [known] : []), ...(closed.some((port) => port.publishedPort === 0) ? [dynamic] : [])];
}

function isAllowed({ allowed }: NodeFirewall, { protocol, publishedPort }: Port): boolean {
  const port = publishedPort || DYNAMIC.first;
  const number = PROTOCOL_NUMBER[protocolName(protocol)];
  return allowed.some((range) => (range.protocol ?? number) === number && range.first <= port && port <= range.last);
}

/** Merges consecutive ports: "8000-8003/tcp". */
function rangesOf(ports: readonly Port[]): readonly string[] {
  return [...Map.groupBy(ports, ({ protocol }) => protocolName(protocol))].flatMap(([protocol, same]) => {
    const numbers = new Set(same.map(({ publishedPort }) => publishedPort).sort((a, b) => a - b));
    return [...numbers]
      .filter((first) => !numbers.has(first - 1))
      .map((first) => {
        let last = first;
        while (numbers.has(last + 1)) last += 1;
        return `${first === last ? first : `${first}-${last}`}/${protocol}`;
      });
  });
}
