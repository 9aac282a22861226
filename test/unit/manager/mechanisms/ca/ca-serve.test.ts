// Tests certificate requests that race with store changes. The certificate must match the node's state when it is
// issued.

import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { nodeCaHandlers } from "../../../../../manager/mechanisms/ca/handlers.ts";
import { isNotApplied } from "../../../../../manager/persistence/store/not-applied.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const { signal } = new AbortController();

test("a node demoted while its certificate is being signed gets no manager certificate", async () => {
  const ca = await makeClusterCa({ seed: 3 });
  const clock = new ManualClock(Date.now());
  const handlers = nodeCaHandlers({ store: ca.store, clock, random: seededRandom(5), logger: silentLogger });
  const { csrPem } = await newKeyAndRequest();
  const request = { csrPem: Buffer.from(csrPem), token: "", availability: 0 as const, level: LEVEL };
  const stranger = { kind: "anonymous", addr: "10.0.0.9:1" } as const;
  const { nodeId } = await handlers.issueNodeCertificate(
    { ...request, token: ca.managerToken },
    { caller: stranger, signal },
  );
  const caller = { kind: "node", nodeId, role: "manager", clusterId: ca.clusterId, addr: "10.0.0.9:1" } as const;
  const asked = handlers.issueNodeCertificate(request, { caller, signal });
  const refused = assert.rejects(asked, isNotApplied);
  await ca.store.update((tx) => {
    const node = tx.nodes.get(nodeId);
    assert.ok(node !== undefined);
    tx.nodes.update({ ...node, role: NodeRole.WORKER });
  });
  await refused;
  const issued = await handlers.issueNodeCertificate(request, { caller, signal });
  assert.equal(issued.role, NodeRole.WORKER);
});

test("a manager being demoted gets no certificate until it is a worker", async () => {
  const ca = await makeClusterCa({ seed: 4 });
  const clock = new ManualClock(Date.now());
  const handlers = nodeCaHandlers({ store: ca.store, clock, random: seededRandom(6), logger: silentLogger });
  const { csrPem } = await newKeyAndRequest();
  const request = { csrPem: Buffer.from(csrPem), token: "", availability: 0 as const, level: LEVEL };
  const stranger = { kind: "anonymous", addr: "10.0.0.9:1" } as const;
  const joining = { ...request, token: ca.managerToken };
  const { nodeId } = await handlers.issueNodeCertificate(joining, { caller: stranger, signal });
  const caller = { kind: "node", nodeId, role: "manager", clusterId: ca.clusterId, addr: "10.0.0.9:1" } as const;
  const change = (role: NodeRole, wanted: NodeRole): Promise<void> =>
    ca.store.update((tx) => {
      const node = tx.nodes.get(nodeId);
      assert.ok(node !== undefined);
      tx.nodes.update({ ...node, role, spec: { ...node.spec, role: wanted } });
    });
  await change(NodeRole.MANAGER, NodeRole.WORKER);
  await assert.rejects(handlers.issueNodeCertificate(request, { caller, signal }), isNotApplied);
  await change(NodeRole.WORKER, NodeRole.WORKER);
  assert.equal((await handlers.issueNodeCertificate(request, { caller, signal })).role, NodeRole.WORKER);
});
