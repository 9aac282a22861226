// Parses a container's -p and --expose. Unlike service ports, these may specify a host address and a range of host
// ports to choose from.

import { invalid } from "../../../../proto/base/errors.ts";
import { protocolName } from "../../../../proto/model/network/port.ts";
import { parsePublish } from "../../service/flags/parse-port.ts";
import { address } from "./networks.ts";

interface Binding {
  /** For example "80/tcp". */
  readonly port: string;
  readonly host: { readonly HostIp: string; readonly HostPort: string };
}

/** Parses [[ADDRESS:][HOST-PORTS]:]PORTS[/PROTOCOL] or a service's long form. Throws InvalidArgument. */
export function bindingsOf(text: string): readonly Binding[] {
  const parts = text.split(":");
  const ip = parts.slice(0, -2).join(":");
  const HostIp = ip === "" ? "" : address(ip);
  const ports = parsePublish(parts.slice(-2).join(":"));
  const byTarget = Map.groupBy(ports, ({ targetPort, protocol }) => `${targetPort}/${protocolName(protocol)}`);
  return [...byTarget].map(([port, choices]) => {
    const [first, last] = [choices[0]?.publishedPort ?? 0, choices.at(-1)?.publishedPort ?? 0];
    const range = first === last ? String(first) : `${first}-${last}`;
    return { port, host: { HostIp, HostPort: first === 0 ? "" : range } };
  });
}

export function exposedBy(text: string): readonly Binding[] {
  if (/[:=]/.test(text)) throw invalid("it must be PORT[-PORT][/PROTOCOL]; -p publishes a port");
  return bindingsOf(text);
}

export interface PortFlags {
  readonly publish?: readonly string[];
  readonly expose?: readonly string[];
}

export function ports({ publish = [], expose = [] }: PortFlags): {
  readonly exposed: object;
  readonly bindings: object;
} {
  const published = publish.flatMap(bindingsOf);
  const byPort = Map.groupBy(published, ({ port }) => port);
  return {
    exposed: Object.fromEntries([...published, ...expose.flatMap(exposedBy)].map(({ port }) => [port, {}])),
    bindings: Object.fromEntries([...byPort].map(([port, all]) => [port, all.map(({ host }) => host)])),
  };
}
