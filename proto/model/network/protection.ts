// Reads what protects the routes and the traffic from a node's network table, for a manager that was restored without it.

import type { EncryptionInUse, ReportedRoute } from "../../gen/dispatcher.ts";
import type { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../../gen/networks.ts";
import type { CertificateEntry, RouteEntry } from "../../gen/routes.ts";
import { hasEncryptedOption } from "./encryption.ts";

export interface KnownNetworks {
  readonly networks: ReadonlyMap<string, NetworkEntry>;
  readonly nodes: ReadonlyMap<string, NodeEntry>;
  readonly services: ReadonlyMap<string, ServiceEntry>;
  readonly endpoints: ReadonlyMap<string, EndpointEntry>;
  readonly routing?: {
    readonly route: ReadonlyMap<string, RouteEntry>;
    readonly certificate: ReadonlyMap<string, CertificateEntry>;
  };
}

export function encryptionInUse(table: KnownNetworks | undefined): EncryptionInUse | undefined {
  const tunnel = table?.nodes.values().find((node) => node.tunnel !== undefined)?.tunnel;
  const networks = [...(table?.networks.values() ?? [])].filter(({ encrypted }) => encrypted);
  if (tunnel === undefined && networks.length === 0) return undefined;
  return {
    dataPath: networks.some(({ ingress }) => ingress),
    networks: networks.filter(hasEncryptedOption).map(({ name }) => name),
    tunnelPort: tunnel?.port ?? 0,
  };
}

export function servedRoutes(table: KnownNetworks | undefined): ReportedRoute[] {
  const secured = new Set(
    table?.routing?.certificate.values().flatMap(({ chainPem, host }) => (chainPem ? [host] : [])),
  );
  return [...(table?.routing?.route.values() ?? [])].map(({ config, dashboard, resources, serviceName }) => ({
    serviceName,
    config,
    htpasswd: resources?.htpasswd ?? "",
    securedHosts: config?.hosts.filter((host) => secured.has(host)) ?? [],
    isDashboard: dashboard !== undefined,
  }));
}
