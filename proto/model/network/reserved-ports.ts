// The host ports that the cluster reserves. Add any new node-to-node listener here, so that services cannot newly
// publish its port.

import { DEFAULTS } from "../defaults.ts";
import type { ProtocolName } from "./port.ts";

export interface ReservedPort {
  readonly port: number;
  readonly protocol: ProtocolName;
  /** The port's purpose, as a clause for error messages. */
  readonly use: string;
  /** The daemon or a service that publishes the port keeps it on a node, whichever bound it first. */
  readonly yields?: true;
}

export interface ReservedPortsOptions {
  /** The host:port of the managers, or this node's listen addresses. */
  readonly listeners: readonly string[];
  /** 0 means the default. */
  readonly dataPathPort: number;
  /** The port for peer-to-peer image transfer. Absent means the default, and 0 means none. */
  readonly imagePort?: number;
  /** Absent while no network is encrypted, so that other clusters can still publish the port. */
  readonly tunnelPort?: number | undefined;
}

export function reservedPorts({
  dataPathPort,
  imagePort = DEFAULTS.imagePort,
  listeners,
  tunnelPort,
}: ReservedPortsOptions): readonly ReservedPort[] {
  const ports = [DEFAULTS.clusterPort, ...listeners.map((addr) => Number(/:(\d+)$/.exec(addr)?.[1] ?? 0))];
  return [
    ...[...new Set(ports)]
      .filter((port) => port > 0)
      .map((port): ReservedPort => ({ port, protocol: "tcp", use: "nodes use it to connect to managers" })),
    ...(imagePort === 0
      ? []
      : [{ port: imagePort, protocol: "tcp", use: "nodes use it to exchange images", yields: true } as const]),
    {
      port: dataPathPort === 0 ? DEFAULTS.dataPathPort : dataPathPort,
      protocol: "udp",
      use: "it carries overlay network traffic",
    },
    ...(tunnelPort === undefined
      ? []
      : [{ port: tunnelPort, protocol: "udp", use: "it carries encrypted network traffic" } as const]),
  ];
}
