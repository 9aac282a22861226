// Notes the settings with which services cooperate only if they happen to run on the same node.

import { equalValues } from "../../../../proto/base/equal.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { isSystemPath } from "../../../../proto/model/volume/storage.ts";
import { locationOf } from "../location.ts";
import type { StackScope } from "../stack/scope.ts";
import type { Service, ServiceMount } from "../types.ts";

const NAMED_MAX = 5;
const REMEDY = "give them the same node.hostname==NODE in deploy.placement.constraints";

export function noteOneHost({ model, notes }: StackScope): void {
  const services = Object.entries(model.services ?? {}).filter(
    ([, { deploy }]) => !/^global/i.test(deploy?.mode ?? ""),
  );
  for (const [key, service] of services) {
    const note = (setting: string, isPeer: (other: Service) => boolean, problem: string): void => {
      const peers = services.filter(([name, other]) => name === key || isPeer(other));
      if (new Set(peers.map(([name, { follows }]) => follows?.[0] ?? name)).size === 1) return;
      if (peers.every(([, other]) => hasSameConstraints(service, other))) return;
      const names = shortList(peers.map(([name]) => name).sort(), NAMED_MAX);
      notes.add(
        locationOf(service, setting),
        asWarning("assumes-one-host", `services ${names} may run on different nodes, ${problem}: ${REMEDY}`),
      );
    };
    if (service.network_mode === "host")
      note("network_mode", usesHostPorts, "where network_mode: host does not connect them through 127.0.0.1");
    for (const { read_only: readOnly, source = "" } of hostBinds(service)) {
      const path = cleanPath(source);
      const isSharing = (other: Service): boolean => hostBinds(other).some((each) => isNested(each, path));
      if (path.endsWith("/docker.sock"))
        note("volumes", () => true, "and docker.sock lists only the containers of its own node");
      else if (readOnly !== true && !isSystemPath(path)) note("volumes", isSharing, `each with its own ${path}`);
    }
  }
}

function hasSameConstraints(...services: readonly Service[]): boolean {
  const [first = [], second] = services.map(({ deploy }) => deploy?.placement?.constraints);
  return first.length > 0 && equalValues(first, second);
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
