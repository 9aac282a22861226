// Temporary join tokens, from the CLI through the control API to the certificate authority.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { encodeBackup } from "../../../../../manager/features/state-backup/format.ts";
import { addNode } from "../../../../support/manager/cluster-state.ts";
import { restoreGroup } from "../../../../../manager/features/state-backup/restore.ts";
import { nodeCaHandlers } from "../../../../../manager/mechanisms/ca/handlers.ts";
import { rotateTokens } from "../../../../../manager/mechanisms/ca/tokens.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { PruneJoinTokensPass } from "../../../../../manager/mechanisms/orchestrator/prune-join-tokens.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { InfoResponse, SwarmJoinResponse, VersionResponse } from "../../../../../proto/gen/local.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { parseJoinToken } from "../../../../../proto/model/join-token.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import type { NormalizedNode } from "../../../../../proto/model/objects.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { LOCAL, clientOf } from "../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const HOUR_MS = 3_600_000;

async function cluster() {
  const [clock, random] = [new ManualClock(), seededRandom(2)];
  const ca = await makeClusterCa({ seed: 1, clock });
  const { store } = ca;
  const control = createControl({
    ...leaderDefaults(),
    store,
    clock,
    random,
    members: () => [],
    rotateTokens: (rootCa, roles) => rotateTokens(rootCa, roles, random),
    streams: { connect: () => assert.fail("no stream is expected") },
  });
  const swarm = (line: string, version = "0.3.0") =>
    runCommand(["swarm", ...line.split(" ")], {
      control: clientOf(control),
      local: {
        version: () => Promise.resolve(VersionResponse.create({ version })),
        info: () => Promise.resolve(InfoResponse.create({ advertiseAddr: "192.0.2.1:2377" })),
      },
    });
  const create = async (flags: string): Promise<string> => {
    const { code, err, out } = await swarm(`join-token -q ${flags}`);
    assert.equal(code, 0, err);
    return out.trim();
  };
  const join = async (token: string, attempt: { readonly csrPem?: string; readonly store?: typeof store } = {}) => {
    const csrPem = Buffer.from(attempt.csrPem ?? (await newKeyAndRequest()).csrPem);
    const handlers = nodeCaHandlers({ store: attempt.store ?? store, clock, random, logger: silentLogger });
    return handlers.issueNodeCertificate({ token, csrPem, availability: 0, level: LEVEL }, LOCAL);
  };
  return { ...ca, clock, random, control, swarm, create, join };
}

test("concurrent joins take exactly the token's uses, and each node is created with its labels", async () => {
  const { create, join, root, store, swarm, workerToken } = await cluster();
  const token = await create("worker --expires 1h --uses 2 --label zone=a");
  assert.equal(parseJoinToken(token).caDigest, root.caDigest);
  assert.ok(!Buffer.concat([...store.save()]).includes(parseJoinToken(token).secret));
  const before = store.view().version;
  const results = await Promise.allSettled(Array.from({ length: 8 }, () => join(token)));
  const reasons = results.flatMap((each) => (each.status === "rejected" ? [String(each.reason)] : []));
  assert.equal(reasons.length, 6);
  for (const reason of reasons)
    assert.match(reason, /is used up \(2 of 2 uses\), last by node \w+, which has not conn/);
  assert.equal(store.view().version, before + 2, "each join is one transaction");
  const nodes = store.view().nodes.all();
  const expected = [NodeRole.WORKER, { zone: "a" }];
  assert.deepEqual(
    nodes.map(({ role, spec }) => [role, spec.labels]),
    [expected, expected],
  );
  assert.match((await swarm("token ls")).out, /worker +used up +2\/2 +2023-11-14T23:13:20Z +zone=a/);
  assert.equal(await create("worker"), workerToken);
});

test("a retry with the same key gets the same node, until that node connects, is demoted or is removed", async () => {
  const changes: readonly ((node: NormalizedNode) => NormalizedNode | undefined)[] = [
    (node) => ({ ...node, description: { ...node.description, hostname: "m2" } }),
    (node) => ({ ...node, spec: { ...node.spec, role: NodeRole.WORKER } }),
    () => undefined,
  ];
  for (const change of changes) {
    const { create, join, store } = await cluster();
    const [token, key] = [await create("manager --uses 1"), await newKeyAndRequest()];
    const first = await join(token, key);
    assert.equal(first.role, NodeRole.MANAGER);
    assert.equal((await join(token, key)).nodeId, first.nodeId);
    assert.equal(store.view().nodes.count(), 1);
    await store.update(({ nodes }) => {
      const changed = change(nodes.get(first.nodeId) ?? assert.fail());
      if (changed === undefined) nodes.remove(first.nodeId);
      else nodes.update(changed);
    });
    await assert.rejects(join(token, key), /is used up/);
  }
});

test("expired, revoked and rotated tokens are rejected with the reason, also in a retry", async () => {
  const { clock, create, join, swarm } = await cluster();
  const tokens = [
    await create("worker --expires 1h"),
    await create("worker --uses 5"),
    await create("manager --uses 5"),
  ];
  const [brief = "", worker = "", manager = ""] = tokens;
  const key = await newKeyAndRequest();
  for (const token of tokens) await join(token, key);
  await clock.advance(HOUR_MS);
  await assert.rejects(join(brief, key), /expired at 2023-11-14T23:13:20/);
  assert.match((await swarm("join-token --rotate manager")).out, /^Successfully rotated manager join token.\nTo add a/);
  await assert.rejects(join(manager, key), /was revoked by a rotation/);
  await join(worker);
  assert.equal((await swarm(`token revoke ${worker}`)).code, 0);
  await assert.rejects(join(worker, key), /was revoked by an administrator/);
  const unknown = await swarm(`token revoke ${worker}x`);
  assert.equal(unknown.code, 1);
  assert.doesNotMatch(unknown.err, /SWMTKN/);
});

test("a restore revokes the backup's tokens", async () => {
  const { clock, clusterId, create, join, random, store, workerToken } = await cluster();
  const token = await create("worker --uses 1");
  const backup = Readable.from([...encodeBackup({ clusterId, index: 2, createdAtMs: 1 }, store.save())]);
  const request = { backup, nodeId: "m1", availability: 0 as const, csrPem: (await newKeyAndRequest()).csrPem };
  const { draft } = await restoreGroup({ clock, random, advertiseAddr: "192.0.2.1:2377" }, request);
  await assert.rejects(join(token, { store: draft }), /was revoked by a restore from a backup/);
  await join(workerToken, { store: draft });
});

test("after a restore of a backup in clear, no host joins until it is known whether to encrypt", async () => {
  const { clock, clusterId, join, random, store, workerToken } = await cluster();
  await addNode(store, "lost");
  const backup = Readable.from([...encodeBackup({ clusterId, index: 2, createdAtMs: 1 }, store.save())]);
  const request = { backup, nodeId: "m1", availability: 0 as const, csrPem: (await newKeyAndRequest()).csrPem };
  const { draft } = await restoreGroup({ clock, random, advertiseAddr: "192.0.2.1:2377" }, request);
  await assert.rejects(join(workerToken, { store: draft }), /--encrypt-data-path.* or remove the lost nodes/);
  for (const { id } of store.view().nodes.all()) await draft.update((tx) => tx.nodes.remove(id));
  await join(workerToken, { store: draft });
});

test("a cluster stores at most 100 tokens, replaces inactive ones, and removes them a day after they expire", async () => {
  const { clock, control, create, store, swarm } = await cluster();
  const request = { role: NodeRole.WORKER, lifetimeMs: HOUR_MS, usesMax: 0, labels: { a: "x".repeat(4_095) } };
  for (let count = 0; count < 100; count += 1) await control.createJoinToken(request, LOCAL);
  assert.match((await swarm("join-token worker --uses 1")).err, /already has 100 active join tokens/);
  await create("worker --rotate");
  await create("worker --expires 2d");
  const pass = new PruneJoinTokensPass();
  pass.observe({ kind: "joinToken", action: "create", object: store.view().joinTokens.all()[0] } as never);
  const run = async (): Promise<readonly unknown[]> => {
    const next = await store.update((tx) => pass.run(tx, clock.now(), 200));
    return [store.view().joinTokens.count(), (next ?? 0) - clock.now()];
  };
  assert.deepEqual(await run(), [100, 25 * HOUR_MS]);
  await clock.advance(25 * HOUR_MS);
  assert.deepEqual(await run(), [1, 47 * HOUR_MS]);
});

test("invalid limits create no token", async () => {
  const { store, swarm } = await cluster();
  for (const [flags, error] of Object.entries({
    "--uses 0": /--uses/,
    "--expires 0": /from 1 second to 365 days/,
    "--expires 366d": /from 1 second to 365 days/,
    "--expires soon": /"--expires" flag: use a form such as/,
    "--uses 1 --rotate": /cannot be combined/,
    [`--label a=${"x".repeat(4_096)}`]: /4096 bytes/,
  }))
    assert.match((await swarm(`join-token worker ${flags}`)).err, error);
  assert.equal(store.view().joinTokens.count(), 0);
});

test("swarm join reads the token as editors save it, up to a limit", async () => {
  const sent: string[] = [];
  const join = (flags: readonly string[], input: Buffer) =>
    runCommand(["swarm", "join", ...flags, "192.0.2.1:2377"], {
      stdin: Readable.from([input]),
      local: { swarmJoin: ({ token }) => Promise.resolve(SwarmJoinResponse.create({ nodeId: `${sent.push(token)}` })) },
    });
  for (const encoding of ["utf8", "utf16le"] as const)
    await join(["--token-file", "-"], Buffer.from("\uFEFF SWMTKN-1-a \r\n\r\n", encoding));
  assert.match((await join(["--token-file", "-"], Buffer.alloc(5_000))).err, /must not exceed 4 KiB/);
  for (const flags of [[], ["--token", "a", "--token-file", "-"]])
    assert.match((await join(flags, Buffer.from("a"))).err, /either --token or --token-file/);
  assert.deepEqual(sent, ["SWMTKN-1-a", "SWMTKN-1-a"]);
});
