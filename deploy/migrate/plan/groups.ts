// Finds the stacks that must move together, because a network or a volume does not span two clusters, and a
// host path takes no second writer later. Pure.

import { cleanPath } from "../../../proto/base/path.ts";
import { PREDEFINED_NETWORKS } from "../../../proto/model/network/driver.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { dataTitle, isHostPath } from "../../../proto/model/volume/host-path.ts";
import { isSystemPath } from "../../../proto/model/volume/storage.ts";
import { Fields } from "../../docker/json/fields.ts";
import { type DockerNetwork, type DockerService, networkIdsOf, stackOf } from "../docker-types.ts";

export interface Group {
  readonly stacks: readonly string[];
  readonly services: readonly DockerService[];
  /** What joins the stacks, such as "network proxy". */
  readonly shared: readonly string[];
}

export function groupsOf(services: readonly DockerService[], networks: readonly DockerNetwork[]): readonly Group[] {
  const users = new Map<string, Set<string>>();
  for (const service of services)
    for (const link of linksOf(service, networks))
      users.set(link, (users.get(link) ?? new Set()).add(stackOf(service)));
  const groupOf = new Map(services.map(stackOf).map((stack) => [stack, [stack]]));
  const shared = [...users].filter(([, stacks]) => stacks.size > 1);
  for (const [, stacks] of shared) {
    const merged = [...new Set([...stacks].flatMap((stack) => groupOf.get(stack) ?? []))].sort();
    for (const stack of merged) groupOf.set(stack, merged);
  }
  return [...new Set(groupOf.values())]
    .sort((a, b) => (a.join() < b.join() ? -1 : 1))
    .map((stacks) => ({
      stacks,
      services: services
        .filter((service) => stacks.includes(stackOf(service)))
        .sort((a, b) => (a.Spec.Name < b.Spec.Name ? -1 : 1)),
      shared: shared.flatMap(([link, others]) => (stacks.some((stack) => others.has(stack)) ? link : [])).sort(),
    }));
}

/** It reads the JSON itself, so that a service that tsswarm rejects still holds back its group. */
function linksOf(service: DockerService, networks: readonly DockerNetwork[]): readonly string[] {
  const { Spec } = service;
  const task = Fields.of(Spec).object("TaskTemplate");
  const attached = networkIdsOf(service)
    .flatMap((id) => networks.find(({ Id }) => Id === id)?.Name ?? [])
    .filter((name) => !PREDEFINED_NETWORKS.includes(name));
  const mounts = task.object("ContainerSpec").objects("Mounts");
  const paths = mounts
    .filter((mount) => mount.string("Type") === "bind" && !mount.boolean("ReadOnly"))
    .map((mount) => mount.string("Source"))
    .filter((path) => isHostPath(path) && !isSystemPath(path) && !isTemplate(path));
  const volumes = mounts
    .filter((mount) => mount.string("Type") === "volume" && mount.string("Source") !== "")
    .map((mount) => mount.string("Source").replace(/\{\{\s*\.(Service|Task)\.Name\s*\}\}/g, () => Spec.Name));
  return [
    ...attached.map((name) => `network ${name}`),
    ...volumes.map((name) => `volume ${name}`),
    ...paths.map((path) => dataTitle(cleanPath(path))),
  ];
}
