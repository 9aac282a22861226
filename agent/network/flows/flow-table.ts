// Deletes entries from the node's connection-tracking table. The next packet of such a flow is translated by the current rules,
// so callers change the rules first.

import { type NetworkWorker, conntrack, rtnetlink } from "../../../native/index.ts";
import { inBatches } from "../../../proto/base/arrays.ts";
import { errorText, isSwarmError, unlessErrno } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { type ContainerPort, FLOW_PROTOCOLS, protocolOf, stalePortFlows } from "./port-flows.ts";

const FAMILIES = [rtnetlink.AF.INET, rtnetlink.AF.INET6];
/** Deletions per request, so that all acknowledgements fit in the socket buffer. */
const DELETIONS_MAX = 1_000;

/** `own` holds the node's addresses. */
type ChooseFlows = (
  connections: readonly conntrack.Connection[],
  own: ReadonlySet<string>,
) => readonly conntrack.Connection[];

/** Deletes the chosen entries of these protocols. */
export async function deleteFlows(
  worker: Pick<NetworkWorker, "run">,
  protocols: readonly number[],
  choose: ChooseFlows,
): Promise<void> {
  const dumps = protocols.flatMap((protocol) =>
    FAMILIES.map((family) => conntrack.dumpConnections({ protocol, family })),
  );
  if (dumps.length === 0) return;
  const lists = await worker.run(dumps.map((dump) => ({ protocol: "nftables", messages: [dump] })));
  // Kernels before 5.8 list every protocol.
  const known = lists.flatMap(conntrack.connectionsOf).filter(({ original }) => protocols.includes(original.protocol));
  if (known.length === 0) return;
  const deletions = choose(known, await ownAddresses(worker)).map(conntrack.deleteConnection);
  for (const batch of inBatches(deletions, DELETIONS_MAX)) {
    // An entry has expired meanwhile. The kernel still deletes the others.
    await worker.run([{ protocol: "nftables", messages: batch }]).catch(unlessErrno("ENOENT"));
  }
}

/**
 * Moves the active flows of these ports to their containers. Failures are only logged, so they cannot fail a start or
 * removal.
 */
export async function redirectFlows(
  { worker, logger }: { readonly worker: NetworkWorker; readonly logger: Logger },
  ports: readonly ContainerPort[],
): Promise<void> {
  const protocols = FLOW_PROTOCOLS.filter((protocol) => ports.some((port) => protocolOf(port) === protocol));
  try {
    await deleteFlows(worker, protocols, (connections, own) => stalePortFlows(connections, { ports, own }));
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    logger.warn("failed to delete conntrack entries of a published port; its UDP clients may need a new source port", {
      error: errorText(error),
    });
  }
}

async function ownAddresses(worker: Pick<NetworkWorker, "run">): Promise<ReadonlySet<string>> {
  const lists = await worker.run(
    FAMILIES.map((family) => ({ protocol: "route", messages: [rtnetlink.dumpAddresses(family)] })),
  );
  return new Set(lists.flatMap(rtnetlink.addressesOf).map(({ address }) => address));
}
