// Rejects services that cooperate only on one host, if the cluster could place them on different nodes.

import { cleanPath } from "../../../../proto/base/path.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { meetsConstraints, parseConstraint } from "../../../../proto/model/service/constraint.ts";
import { isSystemPath } from "../../../../proto/model/volume/storage.ts";
import { type SourceLocation, locationOf } from "../location.ts";
import type { StackScope } from "../stack/scope.ts";
import type { Model, Service, ServiceMount } from "../types.ts";

const NAMED_MAX = 5;
const REMEDY = "give them the same node.hostname==NODE in deploy.placement.constraints";

/** Services that need one host, and that nothing but their constraints keeps together. */
export interface HostGroup {
  readonly at: SourceLocation | undefined;
  readonly peers: readonly (readonly [key: string, service: Service])[];
  readonly problem: string;
}

/** The model's sidecars must be resolved. */
export function hostGroups(model: Model): readonly HostGroup[] {
  const services = Object.entries(model.services ?? {}).filter(
    ([, { deploy }]) => !/^global/i.test(deploy?.mode ?? ""),
  );
  const groups: HostGroup[] = [];
  for (const [key, service] of services) {
    const add = (setting: string, isPeer: (other: Service) => boolean, problem: string): void => {
      const peers = services.filter(([name, other]) => name === key || isPeer(other));
      if (new Set(peers.map(([name, { follows }]) => follows?.[0] ?? name)).size > 1)
        groups.push({ at: locationOf(service, setting), peers, problem });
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

/** Adds a loss unless at most one node suits any of the services. Nodes that are down count, because they may return. */
export function checkOneHost(
  { at, peers, problem }: HostGroup,
  nodes: readonly NormalizedNode[],
  { reading }: Pick<StackScope, "reading">,
): void {
  const constraints = peers.map(([, { deploy }]) => (deploy?.placement?.constraints ?? []).map(parseConstraint));
  if (nodes.filter((node) => constraints.some((each) => meetsConstraints(node, each))).length <= 1) return;
  const names = shortList(peers.map(([name]) => name).sort(), NAMED_MAX);
  reading.losses.add(at, {
    setting: "same_node",
    message: `services ${names} may run on different nodes, ${problem}: ${REMEDY}`,
  });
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
