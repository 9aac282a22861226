// Resolves `network_mode: service:NAME` and `volumes_from`. A service that uses either depends on the other service and
// follows it to its node.

import { cleanPath } from "../../../../proto/base/path.ts";
import { type Named, locationOf, mapNamed, own } from "../location.ts";
import { dependenciesOf } from "../schema/model.ts";
import { type StackScope, isSet } from "../stack/scope.ts";
import type { Model, Service, ServiceMount } from "../types.ts";

/** Docker rejects these beside another container's network. */
const NETWORK_KEYS = ["ports", "expose", "hostname", "dns", "extra_hosts", "links", "mac_address"];
const VOLUMES_FROM = /^((?:container:|service:)?[^:]+)(?::((?:ro|rw|z|Z)(?:,(?:ro|rw|z|Z))?))?$/;

/** Returns the resolved service that "[service:]KEY" or "container:NAME" refers to, or else reports an obstacle. */
type Find = (setting: string, reference: string) => { readonly key: string; readonly service: Service } | undefined;

/** Applying it to its own result changes nothing. */
export function withSidecars(scope: StackScope): Model {
  const { model, obstacles } = scope;
  const { services = {} } = model;
  const resolved = new Map<string, Service>();
  /** `chain` ends with the service's own key. */
  const resolve = (written: Service, chain: readonly string[]): Service => {
    const name = chain.at(-1) ?? "";
    const find: Find = (setting, reference) => {
      const reject = (problem: string): void =>
        obstacles.add(locationOf(written, setting), `service ${name}: ${setting} ${reference} ${problem}`);
      const key = keyOf(reference, services);
      const other = own(services, key);
      if (other === undefined) reject("is not in this project: declare it, or enable it with --profile");
      else if (chain.includes(key))
        reject(`forms the cycle ${[...chain.slice(chain.indexOf(key)), key].join(" -> ")}: remove one link`);
      else if (!isSingle(written) || !isSingle(other))
        reject(`needs single replicas: give ${isSingle(other) ? name : key} one replica and no autoscaling`);
      else return { key, service: resolve(other, [...chain, key]) };
      return undefined;
    };
    const service = resolved.get(name) ?? withVolumesFrom(withNetworkOf(written, find, scope), find, scope);
    resolved.set(name, service);
    return service;
  };
  return { ...model, services: mapNamed(services, (service, key) => resolve(service, [key])) };
}

function keyOf(reference: string, services: Named<Service>): string {
  if (!reference.startsWith("container:")) return reference.replace(/^service:/, "");
  const name = reference.slice("container:".length);
  return Object.keys(services).find((key) => services[key]?.container_name === name) ?? "";
}

function isSingle({ deploy = {}, scale = 1, "x-tsswarm": extension }: Service): boolean {
  return (deploy.replicas ?? scale) <= 1 && !/^global/i.test(deploy.mode ?? "") && !isSet(extension?.["autoscale"]);
}

function following(service: Service, key: string): Service {
  const follows = [...new Set([...(service.follows ?? []), key])];
  return { ...service, follows, depends_on: { [key]: {}, ...dependenciesOf(service) } };
}

function withNetworkOf(service: Service, find: Find, { obstacles }: StackScope): Service {
  const { network_mode: mode = "" } = service;
  if (!/^(service|container):/.test(mode)) return service;
  const rejectIn = (mapping: Named<unknown>, keys: readonly string[]): void => {
    for (const key of keys.filter((each) => isSet(mapping[each])))
      obstacles.add(locationOf(mapping, key), `${key} conflicts with network_mode ${mode}: move it to that service`);
  };
  rejectIn(service, NETWORK_KEYS);
  rejectIn(service["x-tsswarm"] ?? {}, ["routes"]);
  const other = find("network_mode", mode);
  if (other === undefined) return { ...service, network_mode: "none" };
  const follower = following(service, other.key);
  if (other.service.network_mode === "host") return { ...follower, network_mode: "host" };
  const { key = other.key, awaitsHealth = false } = other.service.networkOf ?? {};
  const needsHealth = own(dependenciesOf(service), key)?.condition === "service_healthy";
  return {
    ...following(follower, key),
    network_mode: "none",
    networkOf: { key, awaitsHealth: awaitsHealth || needsHealth },
  };
}

/** As in Docker, a later entry wins at the same path, the service's own mounts win over all, and `rw` lifts no `ro`. */
function withVolumesFrom(service: Service, find: Find, { obstacles }: StackScope): Service {
  if (!isSet(service.volumes_from)) return service;
  const sources = (service.volumes_from ?? []).flatMap((entry) => {
    const [, reference, mode = ""] = VOLUMES_FROM.exec(entry) ?? [];
    if (reference === undefined)
      obstacles.add(locationOf(service, "volumes_from"), `invalid volumes_from "${entry}": use SERVICE or SERVICE:ro`);
    const other = reference === undefined ? undefined : find("volumes_from", reference);
    return other === undefined ? [] : [{ ...other, readOnly: mode.includes("ro") }];
  });
  const inherited = new Map<string, ServiceMount>();
  for (const { readOnly, service: other } of sources)
    for (const mount of (other.volumes ?? []).filter(({ type }) => type !== "tmpfs"))
      inherited.set(cleanPath(mount.target ?? ""), {
        ...mount,
        ...(readOnly && { read_only: true }),
        ...(mount.type === "volume" && { volume: { ...mount.volume, nocopy: true } }),
      });
  const { tmpfs = [], volumes = [] } = service;
  for (const path of [...volumes.map(({ target }) => target), ...tmpfs.map((each) => each.split(":")[0])])
    inherited.delete(cleanPath(path ?? ""));
  return {
    ...sources.reduce((follower, { key }) => following(follower, key), service),
    volumes: [...inherited.values().filter(({ source }) => isSet(source)), ...volumes],
    volumes_from: undefined,
    volumesOf: sources.map(({ key, readOnly }) => ({ key, readOnly })),
  };
}
