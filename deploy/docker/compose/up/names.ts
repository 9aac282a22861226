// Turns `container_name` and `links` into network aliases, dependencies and the links of a task spec.

import type { Discovery } from "../../../../proto/gen/specs.ts";
import { PREDEFINED_NETWORKS } from "../../../../proto/model/network/driver.ts";
import { locationOf, own } from "../location.ts";
import { dependenciesOf, networksOf } from "../schema/model.ts";
import { type StackScope, fullName, isSet } from "../stack/scope.ts";
import type { Service } from "../types.ts";

export function withNames(service: Service, scope: StackScope): Service {
  const linked = (service.links ?? []).map((link) => parseLink(link).target);
  for (const key of linked.filter((each) => own(scope.model.services, each) === undefined))
    scope.obstacles.add(
      locationOf(service, "links"),
      `link to undefined service "${key}": declare it, or enable it with --profile`,
    );
  const implied = Object.fromEntries(linked.map((key) => [key, { condition: "service_started" } as const]));
  return {
    ...service,
    depends_on: { ...implied, ...dependenciesOf(service) },
    networks: withContainerName(service, scope),
  };
}

function withContainerName(service: Service, scope: StackScope): Service["networks"] {
  const { container_name: name = "", networks } = service;
  if (name === "" || isSet(service.network_mode)) return networks;
  const named = networksOf(service)
    .filter((key) => !PREDEFINED_NETWORKS.includes(fullName(scope, key, own(scope.model.networks, key))))
    .map((key) => {
      const attachment = own(networks, key);
      return [key, { ...attachment, aliases: [...(attachment?.aliases ?? []), name] }] as const;
    });
  return { ...networks, ...Object.fromEntries(named) };
}

export function discoveryOf(service: Service, scope: StackScope): Discovery {
  const { container_name: name, external_links: external = [], links = [] } = service;
  const all = [
    ...external.map(parseLink),
    ...links.map(parseLink).map(({ alias, target }) => ({ alias, target: fullName(scope, target) })),
  ];
  return {
    links: Object.fromEntries(all.map(({ alias, target }) => [alias.toLowerCase(), target])),
    containerName: name || undefined,
  };
}

/** "TARGET" or "TARGET:ALIAS". */
function parseLink(link: string): Readonly<Record<"alias" | "target", string>> {
  const [target = "", alias = ""] = link.split(":");
  return { target, alias: alias || target };
}
