// Decides on which networks the tasks of a service with `TaskSpec.discovery` have names of their own.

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

/** The name that Compose gives the container: "shop-db-1". */
export function composeNameOf(service: Named, slot: number): string {
  return `${service.labels[STACK_LABEL] ?? ""}-${serviceKeyOf(service)}-${Math.max(1, slot)}`;
}
