// Published ports in words, and their protocols in numbers.

import type { Service } from "../gen/objects.ts";
import { type PortConfig, PortConfig_Protocol, PortConfig_PublishMode } from "../gen/specs.ts";

/** As IP numbers them. */
export const PROTOCOL_NUMBER = { tcp: 6, udp: 17, sctp: 132 } as const;

export type ProtocolName = keyof typeof PROTOCOL_NUMBER;

const PROTOCOLS: Readonly<Record<PortConfig_Protocol, ProtocolName>> = {
  [PortConfig_Protocol.TCP]: "tcp",
  [PortConfig_Protocol.UDP]: "udp",
  [PortConfig_Protocol.SCTP]: "sctp",
};

export function protocolName(protocol: PortConfig_Protocol): ProtocolName {
  return PROTOCOLS[protocol];
}

/** Of a service; until managers have chosen what nobody did, those that were asked for. */
export function portsInForce({ endpoint, spec }: Service): readonly PortConfig[] {
  const inForce = endpoint?.ports ?? [];
  return inForce.length > 0 ? inForce : (spec?.endpoint?.ports ?? []);
}

/** "8080/tcp": what only one can have. */
export function printPort({ protocol, publishedPort }: Pick<PortConfig, "protocol" | "publishedPort">): string {
  return `${publishedPort}/${protocolName(protocol)}`;
}

/** Is it published on every node? */
export function isIngressPort({ publishMode }: Pick<PortConfig, "publishMode">): boolean {
  return publishMode === PortConfig_PublishMode.INGRESS;
}

/** A port that only one task of a node can have. */
export function isFixedPort(port: PortConfig): boolean {
  return port.publishMode === PortConfig_PublishMode.HOST && port.publishedPort !== 0;
}
