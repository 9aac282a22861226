// The ports that the cluster needs on its machines. Whoever adds a listener between nodes adds it here: no service can
// publish them anew.

import { DEFAULTS } from "./defaults.ts";
import type { ProtocolName } from "./port.ts";

export interface OwnPort {
  readonly port: number;
  readonly protocol: ProtocolName;
  /** Follows "port 2377/tcp is the cluster's own: ". */
  readonly use: string;
  /** Of the daemon and a service that publishes it, the one that had it first on a node keeps it there. */
  readonly yields?: true;
}

export interface OwnPortsOptions {
  /** host:port of managers, or what this node listens on. */
  readonly listeners: readonly string[];
  /** 0: the default. */
  readonly dataPathPort: number;
  /** Where a node gives images to others; absent: the default. 0: nowhere. */
  readonly imagePort?: number;
}

/** Each once. */
export function ownPorts({
  dataPathPort,
  imagePort = DEFAULTS.imagePort,
  listeners,
}: OwnPortsOptions): readonly OwnPort[] {
  const ports = [DEFAULTS.clusterPort, ...listeners.map((addr) => Number(/:(\d+)$/.exec(addr)?.[1] ?? 0))];
  return [
    ...[...new Set(ports)]
      .filter((port) => port > 0)
      .map((port): OwnPort => ({ port, protocol: "tcp", use: "nodes reach their managers there" })),
    ...(imagePort === 0
      ? []
      : [{ port: imagePort, protocol: "tcp", use: "nodes give each other images there", yields: true } as const]),
    {
      port: dataPathPort === 0 ? DEFAULTS.dataPathPort : dataPathPort,
      protocol: "udp",
      use: "packets of networks between nodes take it",
    },
  ];
}
