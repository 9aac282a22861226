// Limits on what join requests can add to the store and to the log.

import assert from "node:assert/strict";
import { test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { nodeCaHandlers } from "../../../../../manager/mechanisms/ca/handlers.ts";
import { createLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { normalizeNode } from "../../../../../proto/model/objects.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";

async function cluster() {
  const clock = new ManualClock();
  const ca = await makeClusterCa({ seed: 1, clock });
  const lines: string[] = [];
  const logger = createLogger({ component: "ca", level: "warn", now: () => 0, write: (line) => lines.push(line) });
  const handlers = nodeCaHandlers({ store: ca.store, clock, random: seededRandom(2), logger });
  const csrPem = Buffer.from((await newKeyAndRequest()).csrPem);
  const join = (token: string) =>
    handlers.issueNodeCertificate({ token, csrPem, availability: 0, level: LEVEL }, LOCAL);
  const addWorkers = async (count: number, hostname: string): Promise<void> => {
    for (let done = 0; done < count; done += 111)
      await ca.store.update(({ nodes }) => {
        for (let at = done; at < Math.min(count, done + 111); at++)
          nodes.create(
            normalizeNode(Node.fromPartial({ id: `n${at}`, role: NodeRole.WORKER, description: { hostname } })),
          );
      });
  };
  return { ...ca, clock, lines, join, addWorkers };
}

test("wrong tokens log ten lines a minute, and the next line counts the others", async () => {
  const { clock, join, lines } = await cluster();
  for (let attempt = 0; attempt < 50; attempt++) await assert.rejects(join("wrong"), /invalid join token/);
  assert.equal(lines.length, 10);
  await clock.advance(60_000);
  await assert.rejects(join("wrong"), /invalid join token/);
  assert.match(lines[10] ?? "", /invalid token .*unlogged=40/);
});

test("workers that never connect are limited, and do not keep a manager from joining", async () => {
  const { addWorkers, join, managerToken, store, workerToken } = await cluster();
  await addWorkers(999, "");
  const { nodeId } = await join(workerToken);
  await assert.rejects(join(workerToken), /1000 workers have joined but not connected.*--rotate worker/);
  assert.equal(store.view().nodes.count(), 1_000);
  await join(managerToken);
  await store.update(({ nodes }) => nodes.remove(nodeId));
  await join(workerToken);
});

test("the number of workers is limited", async () => {
  const { addWorkers, join, managerToken, workerToken } = await cluster();
  await addWorkers(9_999, "host");
  await join(workerToken);
  await assert.rejects(join(workerToken), /the cluster has 10000 workers.*node rm/);
  await join(managerToken);
});
