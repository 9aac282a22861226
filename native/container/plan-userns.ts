// The part of a plan that concerns user namespaces. The shim builds the root as the host's root, so every ID in the
// records that it applies then must be the host's.

import { invalid } from "../../proto/base/errors.ts";
import { type IdKind, type IdMap, hostId, withHostOwner } from "./id-map.ts";
import type { PlanWriter } from "./plan-records.ts";
import type { RuntimeSpec, SpecIdMapping, SpecLinux, SpecMount } from "./runtime-spec.ts";

const PING_GROUPS = /^net[./]ipv4[./]ping_group_range$/;

export function specMappings({ gid, size, uid }: IdMap): Pick<SpecLinux, "uidMappings" | "gidMappings"> {
  return { uidMappings: [{ containerID: 0, hostID: uid, size }], gidMappings: [{ containerID: 0, hostID: gid, size }] };
}

/** `path` is an existing namespace with the same map. */
export function addUserNamespace(plan: PlanWriter, { gid, size, uid }: IdMap, path = ""): void {
  plan.add("USERNS", uid, gid, size, ...(path === "" ? [] : [path]));
}

/** Returns undefined if the spec has no user namespace. Throws InvalidArgument if the shim cannot create it. */
export function idMapOf({ hooks, linux }: RuntimeSpec): IdMap | undefined {
  if (!linux.namespaces.some(({ type }) => type === "user")) return undefined;
  const only = (list: readonly SpecIdMapping[] = []): SpecIdMapping | undefined =>
    list.length === 1 && list[0]?.containerID === 0 ? list[0] : undefined;
  const [uids, gids] = [only(linux.uidMappings), only(linux.gidMappings)];
  if (uids === undefined || gids?.size !== uids.size)
    throw invalid("a user namespace needs one range of UIDs and one of GIDs, of equal size and starting at 0");
  // Hooks run as the host's root, which cannot write to an idmapped root.
  if (hooks !== undefined)
    throw invalid("a CDI device with hooks cannot be used in a user namespace: use --userns host");
  return { uid: uids.hostID, gid: gids.hostID, size: uids.size };
}

/** Translates the IDs in mount options, devices and sysctls. Throws InvalidArgument for one beyond the range. */
export function withHostIds(spec: RuntimeSpec, map: IdMap): RuntimeSpec {
  const { devices = [], sysctl = {} } = spec.linux;
  const sysctls = Object.entries(sysctl).map(([name, value]): [string, string] => [
    name,
    PING_GROUPS.test(name) ? hostGroupRange(value, map) : value,
  ]);
  return {
    ...spec,
    mounts: spec.mounts.map((mount) => withHostOptions(mount, map)),
    linux: {
      ...spec.linux,
      devices: devices.map((device) => withHostOwner(map, { uid: 0, gid: 0, ...device })),
      sysctl: Object.fromEntries(sysctls),
    },
  };
}

function withHostOptions(mount: SpecMount, map: IdMap): SpecMount {
  const options = (mount.options ?? []).map((option) => {
    const [, kind, id] = /^([ug]id)=(.*)$/s.exec(option) ?? [];
    if (kind === undefined) return option;
    if (!/^(?:0|[1-9]\d*)$/.test(id ?? ""))
      throw invalid(`mount on ${mount.destination}: invalid option "${option}": the ID must be a decimal number`);
    return `${kind}=${hostId(map, kind as IdKind, Number(id))}`;
  });
  return { ...mount, options };
}

/** Groups beyond the map are left out. The kernel rejects text that is not a range. */
function hostGroupRange(text: string, { gid, size }: IdMap): string {
  const [, low, high] = /^\s*(\d+)\s+(\d+)\s*$/.exec(text) ?? [];
  if (high === undefined) return text;
  return `${gid + Math.min(Number(low), size)} ${gid + Math.min(Number(high), size - 1)}`;
}
