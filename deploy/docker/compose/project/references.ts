// Checks the references of services to top-level networks, volumes, secrets and configs. Compose checks them on load
// and drops unused resources. `docker stack` checks them only on deploy.

import { directoryOfKey } from "../../../../proto/model/volume/project-volumes.ts";
import { Obstacles } from "../notes.ts";
import { type Named, type SourceLocation, mapNamed, own, locationOf } from "../location.ts";
import type { ReadContext } from "../read-context.ts";
import { dependenciesOf, networksOf } from "../schema/model.ts";
import { routeFiles } from "../schema/routes.ts";
import { secretEnvOf } from "../schema/x-tsswarm.ts";
import { type FileObject, INACTIVE, type Model, type Resource, type Service } from "../types.ts";
import { earlierInput } from "../usage.ts";

type Kind = "network" | "volume" | "secret" | "config";

interface Reference {
  readonly kind: Kind;
  readonly key: string;
  readonly at: SourceLocation | undefined;
}

function referencesOf(service: Service): readonly Reference[] {
  const volumes = (service.volumes ?? []).filter(({ type, source = "" }) => type === "volume" && source !== "");
  const variables = secretEnvOf(service);
  const lists = [
    ["volume", volumes],
    ["secret", service.secrets],
    ["config", service.configs],
  ] as const;
  return [
    ...networksOf(service).map((key): Reference => ({
      kind: "network",
      key,
      at: locationOf(service.networks ?? service, key),
    })),
    ...lists.flatMap(([kind, uses = []]) => uses.map((use) => ({ kind, key: use.source ?? "", at: locationOf(use) }))),
    ...Object.entries(variables).map(([name, key]): Reference => ({
      kind: "secret",
      key,
      at: locationOf(variables, name),
    })),
    ...(["secret", "config"] as const).flatMap((kind) =>
      routeFiles(service, kind).map((key) => ({ kind, key, at: locationOf(service, "x-tsswarm") })),
    ),
  ];
}

/** Throws InvalidArgument for the resources that are used but not declared. */
export function checkReferences(model: Model, obstacles: Obstacles = new Obstacles()): void {
  for (const [name, service] of Object.entries(model.services ?? {}))
    for (const { kind, key, at } of referencesOf(service)) {
      if (own<unknown>(model[`${kind}s`], key) !== undefined || (kind === "network" && key === "default")) continue;
      const orPath = kind === "volume" ? ", or start the path with ./" : "";
      obstacles.add(
        at,
        `service ${name}: undefined ${kind} "${key}": declare it under the top-level ${kind}s${orPath}`,
      );
    }
  obstacles.check();
}

/** The checks that Compose runs on a complete project. Throws InvalidArgument. */
export function checkProject(model: Model): void {
  const obstacles = new Obstacles();
  for (const [name, service] of Object.entries(model.services ?? {})) {
    if ((service.image ?? "") === "" && service.build === undefined && service.provider === undefined)
      obstacles.add(locationOf(service), `service ${name} has neither an image nor a build context specified`);
    if ((service.network_mode ?? "") !== "" && Object.keys(service.networks ?? {}).length > 0)
      obstacles.add(
        locationOf(service, "network_mode"),
        `service ${name} has both network_mode and networks: remove one`,
      );
    const dependencies = dependenciesOf(service);
    for (const [other, { required }] of Object.entries(dependencies))
      if (required !== false && own(model.services, other) === undefined)
        obstacles.add(
          locationOf(dependencies, other),
          `service ${name} depends on undefined service "${other}": declare it, or enable it with --profile`,
        );
  }
  checkReferences(model, obstacles);
}

/** An external resource without a name is named after its key. */
export function resolveResources(model: Model, reading: ReadContext): Model {
  const usedBy = (services: Named<Service> = {}): ReadonlySet<string> =>
    new Set(
      Object.values(services)
        .flatMap((service) => [...referencesOf(service), ...referencesOf({ secrets: service.build?.secrets })])
        .map(({ kind, key }) => `${kind} ${key}`),
    );
  const [used, ofDisabled] = [usedBy(model.services), usedBy(model[INACTIVE])];
  // A stored version has no content for an unused secret or config that its deploy skipped.
  const wasSkipped = (kind: Kind, key: string): boolean =>
    (kind === "secret" || kind === "config") &&
    reading.files.basedOn !== undefined &&
    own<FileObject>(model[`${kind}s`], key)?.content === undefined &&
    earlierInput(reading, kind, key) === undefined;
  const keepsUnused = (kind: Kind, key: string): boolean =>
    reading.dialect === "stack" && !ofDisabled.has(`${kind} ${key}`) && !wasSkipped(kind, key);
  const settled = <T extends Resource>(kind: Kind, all: Named<T> | undefined): Named<T> =>
    mapNamed(all, (each, key) => {
      const isDirectory = kind === "volume" && directoryOfKey(key) !== undefined;
      if (!isDirectory && !used.has(`${kind} ${key}`) && !keepsUnused(kind, key)) return undefined;
      return each.external === true && (each.name ?? "") === "" ? { ...each, name: key } : each;
    });
  return {
    ...model,
    networks: settled("network", model.networks),
    volumes: settled("volume", model.volumes),
    secrets: settled("secret", model.secrets),
    configs: settled("config", model.configs),
  };
}
