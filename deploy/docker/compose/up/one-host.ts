// Keeps services on one node if they cooperate only on one host: through docker.sock, nested host paths or 127.0.0.1.

import { cleanPath } from "../../../../proto/base/path.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { SAME_NODE } from "../../../../proto/model/service/cluster-losses.ts";
import { isJob, replicasOf } from "../../../../proto/model/service/mode.ts";
import { isSystemPath } from "../../../../proto/model/volume/storage.ts";
import { type SourceLocation, locationOf, sortedBy } from "../location.ts";
import { type StackScope, fullName } from "../stack/scope.ts";
import type { Model, Service, ServiceMount } from "../types.ts";
import { whySpreads } from "../../../../proto/model/service/spread.ts";

const NAMED_MAX = 5;

interface HostGroup {
  readonly at: SourceLocation | undefined;
  /** The services' keys, beginning with the one that needs the others. */
  readonly keys: readonly string[];
  readonly problem: string;
}

/** Sets `Placement.beside`, or adds a loss if the services must stay apart. The model's sidecars must be resolved. */
export function withOneHost<T extends { readonly spec: ServiceSpec }>(
  services: readonly T[],
  scope: StackScope,
  ignore: readonly string[],
): readonly T[] {
  const specs = new Map(services.map(({ spec }) => [spec.name, normalizeServiceSpec(spec)]));
  const specsOf = (keys: readonly string[]) => keys.flatMap((key) => specs.get(fullName(scope, key)) ?? []);
  const linked = hostGroups(scope.model).filter(({ at, keys, problem }) => {
    const [obstacle] = specsOf(keys).flatMap((spec) => {
      const setting = whySpreads(spec);
      return setting === undefined ? [] : `: service ${spec.name} needs several nodes because of ${setting}`;
    });
    if (obstacle === undefined && !ignore.includes(SAME_NODE)) return true;
    const message = `services ${shortList(keys.toSorted(), NAMED_MAX)} may run on different nodes, ${problem}${obstacle ?? ""}`;
    scope.reading.losses.add(at, { setting: SAME_NODE, message });
    return false;
  });
  const anchors = new Map<string, string>();
  for (const members of merged(linked.map(({ keys }) => keys)).map(specsOf)) {
    // The others can join the anchor only while it has a task, and a sidecar's node is already decided.
    const free = members.filter(({ task }) => task.placement.follows.length === 0);
    const [anchor] = sortedBy(free, (spec) => Number(isJob(spec) || replicasOf(spec) === 0));
    if (anchor !== undefined) for (const { name } of members) anchors.set(name, anchor.name);
  }
  return services.map((service) => {
    const beside = anchors.get(service.spec.name);
    if (beside === undefined) return service;
    const spec = normalizeServiceSpec(service.spec);
    return { ...service, spec: { ...spec, task: { ...spec.task, placement: { ...spec.task.placement, beside } } } };
  });
}

/** Joins the lists that have a key in common. */
function merged(lists: readonly (readonly string[])[]): readonly (readonly string[])[] {
  return lists.reduce<readonly (readonly string[])[]>((groups, keys) => {
    const touching = groups.filter((group) => group.some((key) => keys.includes(key)));
    return [...groups.filter((group) => !touching.includes(group)), [...new Set([...touching.flat(), ...keys])]];
  }, []);
}

/** Leaves out global services, which are on the others' node anyway. */
function hostGroups(model: Model): readonly HostGroup[] {
  const services = sortedBy(Object.entries(model.services ?? {}), ([key]) => key).filter(
    ([, { deploy }]) => !/^global/i.test(deploy?.mode ?? ""),
  );
  const groups: HostGroup[] = [];
  for (const [key, service] of services) {
    const add = (setting: string, isPeer: (other: Service) => boolean, problem: string): void => {
      const peers = services.filter(([name, other]) => name !== key && isPeer(other));
      const keys = new Set([key, ...peers.map(([name]) => name)]);
      // A set's iteration includes the values that are added meanwhile.
      for (const each of keys) for (const followed of model.services?.[each]?.follows ?? []) keys.add(followed);
      if (peers.length > 0) groups.push({ at: locationOf(service, setting), keys: [...keys], problem });
    };
    if (service.network_mode === "host")
      add("network_mode", usesHostPorts, "where network_mode: host does not connect them through 127.0.0.1");
    for (const { read_only: readOnly, source = "" } of hostBinds(service)) {
      const path = cleanPath(source);
      const isSharing = (other: Service): boolean => hostBinds(other).some((each) => isNested(each, path));
      if (path.endsWith("/docker.sock"))
        add("volumes", () => true, "and docker.sock lists only the containers of its own node");
      else if (readOnly !== true && !isSystemPath(path)) add("volumes", isSharing, `each with its own ${path}`);
    }
  }
  return groups;
}

function usesHostPorts({ network_mode: mode, ports = [] }: Service): boolean {
  return mode === "host" || ports.some(({ host_ip: address = "" }) => /^(127\.|::1$)/.test(address));
}

function hostBinds({ volumes = [] }: Service): readonly ServiceMount[] {
  return volumes.filter(({ type }) => type === "bind");
}

/** Services that mount the very same path share its home. */
function isNested({ source = "" }: ServiceMount, path: string): boolean {
  const other = cleanPath(source);
  return other.startsWith(`${path}/`) || path.startsWith(`${other}/`);
}
