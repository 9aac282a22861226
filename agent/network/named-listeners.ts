// Passes a task's published TCP ports on to a program that listens only on the address of its own name, as Kafka and
// Next.js do. Compose publishes ports at that address, but here they arrive on another interface.

import { type NetworkWorker, nftables, statements } from "../../native/index.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import { familyOf, ipBytes, stripPrefixLength } from "../../proto/base/ip.ts";
import type { Logger } from "../../proto/base/log.ts";
import { PortConfig_Protocol } from "../../proto/gen/specs.ts";
import { PROTOCOL_NUMBER } from "../../proto/model/network/port.ts";
import type { NetworkAttachRequest, Reservation } from "./request.ts";
import {
  DESTINATION,
  PRIORITY,
  R,
  TO_OWN_ADDRESS,
  isAddress,
  nat,
  ofProtocol,
  resetTable,
  toPort,
} from "./rule-helpers.ts";

const TABLE = { family: nftables.FAMILY.IPV4, table: "tsswarm-listeners" } as const;
const CHAIN = { ...TABLE, chain: "published" } as const;

/** Only logs a failure, because most programs listen on all addresses and some kernels lack nft_socket. */
export async function redirectToOwnName(
  { logger, worker }: { readonly logger: Logger; readonly worker: NetworkWorker },
  { network, pid }: NetworkAttachRequest,
  { namedAddresses = [] }: Pick<Reservation, "namedAddresses">,
): Promise<void> {
  const named = namedAddresses.map(stripPrefixLength).filter((address) => familyOf(address) === "v4");
  const ports = new Set(
    network.ports.flatMap((port) => (port.protocol === PortConfig_Protocol.TCP ? port.targetPort : [])),
  );
  if (named[0] === undefined || ports.size === 0) return;
  const translate = [...TO_OWN_ADDRESS, statements.immediate(R.A, ipBytes(named[0])), nat("destination", "v4")];
  const rules = [
    ...named.map((address) => ({
      comment: `peers of ${address}`,
      expressions: [...isAddress(address, DESTINATION), statements.returned()],
    })),
    { comment: "the address has a listener", expressions: [...statements.hasSocket(R.A), statements.returned()] },
    ...[...ports].map((port) => ({
      comment: `port ${port}`,
      expressions: [...ofProtocol(PROTOCOL_NUMBER.tcp), ...toPort(port), ...translate],
    })),
  ];
  const messages = nftables.batch([
    ...resetTable(TABLE),
    // The container's own rules and those for routers come first.
    nftables.addBaseChain(CHAIN, { type: "nat", hook: nftables.HOOK.PREROUTING, priority: PRIORITY.DSTNAT + 1 }),
    ...rules.map((rule) => nftables.addRule(CHAIN, rule)),
  ]);
  await worker.run([{ protocol: "nftables", pid, messages }]).catch((error: unknown) => {
    if (!isSwarmError(error)) throw error;
    logger.warn("published ports will reach only programs that listen on all addresses", {
      task: network.taskId,
      error: errorText(error),
    });
  });
}
