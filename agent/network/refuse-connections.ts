// Makes a container refuse new TCP connections. The rule is in its own network namespace, so it needs no leader and
// applies to clients on every node. Open connections are left alone.

import { type NetworkWorker, expressions, nftables, statements } from "../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../proto/model/network/port.ts";
import { R, ofProtocol, resetTable } from "./rule-helpers.ts";

const TABLE = { family: nftables.FAMILY.INET, table: "tsswarm-fence" } as const;
const CHAIN = { ...TABLE, chain: "input" } as const;
const TCP_FLAGS = { base: "transport", offset: 13, length: 1 } as const;
const SYN = 0x02;
const ACK = 0x10;

export async function refuseConnections(worker: NetworkWorker, pid: number, refuses: boolean): Promise<void> {
  const isNew = [
    ...ofProtocol(PROTOCOL_NUMBER.tcp),
    expressions.payload(TCP_FLAGS, R.A),
    expressions.mask(R.A, Uint8Array.of(SYN | ACK)),
    expressions.compare(R.A, Uint8Array.of(SYN)),
  ];
  const refusal = [
    nftables.addBaseChain(CHAIN, { type: "filter", hook: nftables.HOOK.INPUT, priority: 0 }),
    nftables.addRule(CHAIN, {
      comment: "the container is frozen",
      expressions: [...isNew, statements.reject("tcpReset")],
    }),
  ];
  const messages = nftables.batch([...resetTable(TABLE), ...(refuses ? refusal : [nftables.deleteTable(TABLE)])]);
  await worker.run([{ protocol: "nftables", pid, messages }]);
}
