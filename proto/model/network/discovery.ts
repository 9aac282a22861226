// Decides on which networks the tasks of a service with `TaskSpec.discovery` have names of their own, and which
// addresses stand for the service.

import { familyOf, stripPrefixLength } from "../../base/ip.ts";
import type { ServiceEntry } from "../../gen/networks.ts";
import type { NetworkAttachmentConfig, ServiceSpec } from "../../gen/specs.ts";
import { STACK_LABEL } from "../service/stack.ts";

type Named = Pick<ServiceSpec, "name" | "labels">;

/** The service's key in its stack file: "db" for shop_db. */
export function serviceKeyOf({ labels, name }: Named): string {
  return name.slice(`${labels[STACK_LABEL] ?? ""}_`.length);
}

/** They resolve where the service's key does. That excludes a deployer's service on a shared network. */
export function hasHostnamesOn({ aliases }: NetworkAttachmentConfig, service: Named): boolean {
  return aliases.includes(serviceKeyOf(service));
}

/** The addresses that the service's name resolves to: for each virtual IP, the fixed address of its family or itself. */
export function namedAddressesOf({ discovery, virtualAddresses }: ServiceEntry, networkId: string): readonly string[] {
  const on = (all: ServiceEntry["virtualAddresses"] = []): readonly string[] =>
    all.flatMap((each) => (each.networkId === networkId ? stripPrefixLength(each.address) : []));
  const fixed = on(discovery?.fixedAddresses);
  return on(virtualAddresses).map((virtual) => fixed.find((each) => familyOf(each) === familyOf(virtual)) ?? virtual);
}

/** The name that Compose gives the container: "shop-db-1". */
export function composeNameOf(service: Named, slot: number): string {
  return `${service.labels[STACK_LABEL] ?? ""}-${serviceKeyOf(service)}-${Math.max(1, slot)}`;
}
