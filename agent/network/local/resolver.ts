// The names that a standalone container can resolve, on its local and cluster networks together. Pure.

import { type Resolver, isInternalOnly } from "../component.ts";
import { type Member, type Members, hasNames, linkTarget } from "./members.ts";

interface StandaloneContainer {
  readonly id: string;
  readonly pid: number;
  readonly members: readonly Member[];
  readonly dnsServers: readonly string[];
}

interface NameSources {
  readonly members: Members;
  /** Returns the names on the container's cluster networks, if it has any. */
  readonly cluster: () => Resolver | undefined;
}

/** The container's own links come first, then services, then local containers, then the cluster's other names. */
export function standaloneResolver(
  { dnsServers, id, members: own, pid }: StandaloneContainer,
  { cluster, members }: NameSources,
): Resolver {
  const local = own.filter((each) => hasNames(each) && each.scope === "local");
  const findOn = (networks: readonly Member[], name: string): ReturnType<Resolver["find"]> =>
    networks.flatMap((each) => members.find(name, each) ?? [])[0];
  const linking = (name: string): readonly Member[] => local.filter((each) => linkTarget(name, each) !== undefined);
  return {
    containerId: id,
    title: `container ${id.slice(0, 12)}`,
    pid,
    dnsServers,
    isEnclosed: own.length === 0 || isInternalOnly(own.map(({ network }) => network)),
    isLoading: () => own.some(({ scope }) => scope === "swarm") && (cluster()?.isLoading?.() ?? true),
    find: (name) =>
      findOn(linking(name), name) ?? cluster()?.findService?.(name) ?? findOn(local, name) ?? cluster()?.find(name),
    reverse: (address) =>
      local.flatMap((each) => members.reverse(address, each) ?? [])[0] ?? cluster()?.reverse(address),
    lead: async (addresses) => cluster()?.lead(addresses) ?? [],
  };
}
