// Tells users how to open the published ports that nodes' firewalls keep closed.

import { shortList } from "../../base/text.ts";
import { type WarningText, asWarning } from "../../base/warning.ts";
import type { NodeFirewall } from "../../gen/objects.ts";
import type { PortConfig } from "../../gen/specs.ts";
import { DYNAMIC, PROTOCOL_NUMBER, protocolName } from "./port.ts";

type Port = Pick<PortConfig, "protocol" | "publishedPort">;

export interface FirewallHost {
  readonly name: string;
  readonly firewall: NodeFirewall | undefined;
}

/** Returns one message for each set of nodes that need the same command. Port 0 is one that is not chosen yet. */
export function closedPortWarnings(
  owner: string,
  hosts: readonly (FirewallHost & { ports: readonly Port[] })[],
): WarningText[] {
  const closed = hosts.flatMap(({ firewall, name, ports }) => {
    const ranges = firewall === undefined ? [] : rangesOf(ports.filter((port) => !isAllowed(firewall, port)));
    if (firewall === undefined || ranges.length === 0) return [];
    const command =
      firewall.name === "ufw"
        ? ranges.map((range) => `ufw allow ${range.replace("-", ":")}`).join(" && ")
        : `firewall-cmd --permanent ${ranges.map((range) => `--add-port ${range}`).join(" ")} && firewall-cmd --reload`;
    return [{ name, command, what: `${firewall.name} blocks port ${ranges.join(", ")} of ${owner}` }];
  });
  return [...Map.groupBy(closed, ({ command }) => command)].map(([command, same]) => {
    const names = shortList(same.map(({ name }) => name).sort(), 10);
    const chosen = command.includes("PORT") ? " with the published port as PORT" : "";
    return asWarning("port-closed", `${same[0]?.what ?? ""} on ${names}; to open it, run there${chosen}: ${command}`);
  });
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
    const dynamic = numbers.delete(0) ? [`PORT/${protocol}`] : [];
    const ranges = [...numbers]
      .filter((first) => !numbers.has(first - 1))
      .map((first) => {
        let last = first;
        while (numbers.has(last + 1)) last += 1;
        return `${first === last ? first : `${first}-${last}`}/${protocol}`;
      });
    return [...ranges, ...dynamic];
  });
}
