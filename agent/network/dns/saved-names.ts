// Rebuilds the containers' resolvers from the files that a daemon left, with the same rules as the daemon uses.

import { join } from "node:path";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { NetworkSandbox, Resolver } from "../component.ts";
import { Members } from "../local/members.ts";
import { Records } from "../local/records.ts";
import { standaloneResolver } from "../local/resolver.ts";
import { type NetworkAllocation, isClusterScoped, sandboxOf } from "../local/sandboxes.ts";
import { TableFile } from "../table/table-file.ts";
import { NetworkTableCopy } from "../table/table.ts";
import { VirtualAddresses } from "../vip/vip.ts";
import { ClusterDns } from "./cluster-dns.ts";
import type { ResolversOptions } from "./resolvers.ts";
import type { SocketRecord } from "./socket-records.ts";

/** How long an answer waits for the rules of its virtual IP. Usually the container has them, and musl gives up after 5 s. */
const RULES_MS_MAX = 2_000;

export interface SavedNamesOptions extends Omit<ResolversOptions, "handover"> {
  readonly runDir: string;
  readonly stateDir: string;
  readonly nodeId: string | undefined;
  /** Whether the container's rules may be changed, because no daemon has taken it over. */
  readonly isOurs: (containerId: string) => Promise<boolean>;
}

/** Returns a function that gives a container's resolver, or undefined if its networks were not saved. */
export async function loadSavedNames(
  options: SavedNamesOptions,
  signal: AbortSignal,
): Promise<(record: SocketRecord) => Resolver | undefined> {
  const clusterResolver = await loadClusterNames(options, signal);
  const allocations = new Records<NetworkAllocation>({ ...options, dir: join(options.runDir, "endpoints") }).read();
  const members = new Members();
  for (const member of allocations.flatMap((each) => each.members)) members.put(member);
  return ({ containerId, sandbox }) => {
    if (sandbox !== undefined) return clusterResolver(sandbox);
    const own = allocations.find(({ id }) => id === containerId);
    const cluster = own?.members.some(isClusterScoped) === true ? clusterResolver(sandboxOf(own)) : undefined;
    return own && standaloneResolver(own, { members, cluster: () => cluster });
  };
}

async function loadClusterNames(
  options: SavedNamesOptions,
  signal: AbortSignal,
): Promise<(sandbox: NetworkSandbox) => Resolver | undefined> {
  const { clock, isOurs, logger, nodeId, worker } = options;
  const saved = await new TableFile({ ...options, dir: join(options.stateDir, "network") }).read();
  if (saved === undefined || nodeId === undefined) return () => undefined;
  const table = new NetworkTableCopy();
  table.take(saved);
  const names = new ClusterDns({ ...options, nodeId });
  await names.start(table);
  const services = new VirtualAddresses({ clock, worker, nodeId, isStandIn: true });
  return (sandbox) => {
    let attached: Promise<void> | undefined;
    // A container gets the rules for a virtual IP when it first resolves the name, so the answer alone would be useless.
    const install = async (addresses: readonly string[]): Promise<void> => {
      if (!(await isOurs(sandbox.containerId))) return;
      await (attached ??= services.attach(sandbox, table, signal));
      await services.lead(sandbox.containerId, addresses);
    };
    // The stand-in reads no packet queue, so it knows of no callers.
    const lead = async (addresses: readonly string[]): Promise<readonly string[]> => {
      await withDeadline({ clock, ms: RULES_MS_MAX, what: "installing virtual IP rules" }, (soon) =>
        abortable(install(addresses), soon),
      ).catch((error: unknown) => logger.debug("answering without rules", { error: errorText(error) }));
      return [];
    };
    return { ...names.resolver(sandbox), lead };
  };
}
