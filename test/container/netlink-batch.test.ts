// A batch as large as that of a node with thousands of published ports. The file reruns itself in new namespaces.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NetworkWorker, nftables, nftablesSets } from "../../native/index.ts";
import { sh } from "./support/mesh-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const CHAINS = 20_000;

function tests(): void {
  test("every acknowledgement of a large batch is received", async (t) => {
    const worker = new NetworkWorker();
    t.after(() => worker.stop());
    const table = { family: nftables.FAMILY.INET, table: "many" };
    const chains = Array.from({ length: CHAINS }, (_, at) => nftablesSets.addChain({ ...table, chain: `c${at}` }));
    await worker.run([{ protocol: "nftables", messages: nftables.batch([nftables.addTable(table), ...chains]) }]);
    assert.match(sh(`nft list chain inet many c${CHAINS - 1}`), /chain c19999/);
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
