// Tests the unlock key in a group of managers: who receives it, what is stored, and the wait for a change.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import type { GetUnlockKeyResponse } from "../../../../../proto/gen/autolock.ts";
import { IssueNodeCertificateRequest, NodeCaService } from "../../../../../proto/gen/ca.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import type { Cluster } from "../../../../../proto/gen/objects.ts";
import { RaftMembershipService } from "../../../../../proto/gen/raft.ts";
import { ClusterSpec, RaftSettings } from "../../../../../proto/gen/specs.ts";
import { untilRewrapped } from "../../../../../deploy/client/operations/swarm/autolock.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { RAFT_DEFAULTS } from "../../../../../proto/model/swarm-settings.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

async function open(t: TestContext, managers: number) {
  const group = await ManagerGroup.of(managers, { seed: 1 });
  t.after(() => group.close());
  const { control } = group.leader();
  const update = async (spec: Partial<ClusterSpec>, rotateUnlockKey = false): Promise<Cluster> => {
    const version = (await group.settle(control.getCluster({}, LOCAL))).meta?.version ?? 0;
    const request = {
      ...UpdateClusterRequest.create({ version, rotateUnlockKey }),
      spec: { ...ClusterSpec.create(), ...spec },
    };
    return group.settle(control.updateCluster(request, LOCAL));
  };
  return { group, update, status: () => group.settle(control.getUnlockKey({}, LOCAL)) };
}

test("the key changes only when asked, and is in neither the cluster object nor the history", async (t) => {
  const { group, status, update } = await open(t, 1);
  await assert.rejects(update({}, true), /autolock is not turned on/);
  assert.deepEqual((await update({ autolock: true })).autolock, { key: "", generation: 1 });
  const { key } = await status();
  assert.match(key, /^SWMKEY-1-[A-Za-z0-9+/]{43}$/);
  // An older client drops the field.
  assert.equal((await update({})).spec?.autolock, true);
  await update({ autolock: true });
  assert.equal((await status()).key, key);
  const recorded = await group.settle(group.leader().history.stateAt(group.clock.now(), never));
  assert.deepEqual(recorded.clusters.all()[0]?.autolock, { key: "", generation: 1 });
  await assert.rejects(group.settle(Array.fromAsync(group.leader().backup(never, ""))), /backup must be encrypted/);
  await update({}, true);
  assert.notEqual((await status()).key, key);
  assert.equal((await update({ autolock: false })).spec?.autolock, undefined);
  assert.equal((await status()).key, "");
});

test("a manager certificate comes with the key, and a worker certificate does not", async (t) => {
  const { group, status, update } = await open(t, 1);
  const { rootCa } = await update({ autolock: true });
  const keyFor = async (token = ""): Promise<string | undefined> => {
    const csrPem = Buffer.from((await newKeyAndRequest()).csrPem);
    const context = { caller: { kind: "anonymous", addr: "10.0.0.9:1" }, signal: never } as const;
    const ca = group.handlers(group.machine("m1"), NodeCaService);
    const request = IssueNodeCertificateRequest.create({ csrPem, token, level: LEVEL });
    return (await group.settle(ca.issueNodeCertificate(request, context))).unlockKey;
  };
  assert.equal(await keyFor(rootCa?.joinTokenWorker), undefined);
  assert.equal(await keyFor(rootCa?.joinTokenManager), (await status()).key);
});

test("a manager is pending until it confirms the current generation", async (t) => {
  const { group, status, update } = await open(t, 2);
  const m2 = group.machine("m2");
  const confirm = (generation: number, role: "manager" | "worker" = "manager"): Promise<unknown> =>
    group.settle(
      group
        .handlers(group.machine("m1"), RaftMembershipService)
        .confirmUnlockKey({ generation }, group.asNode(m2, role)),
    );
  assert.deepEqual((await status()).pending, []);
  await update({ autolock: true });
  await update({}, true);
  await confirm(1);
  await assert.rejects(confirm(3), /no unlock key of generation 3/);
  await assert.rejects(confirm(2, "worker"));
  assert.equal((await status()).pending.length, 2);
  await confirm(2);
  await confirm(1);
  assert.equal((await status()).pending.length, 1);
});

test("default labels and Raft settings are not stored, and absent ones are kept", async (t) => {
  const { update } = await open(t, 1);
  const stored = async (spec: Partial<ClusterSpec>): Promise<unknown> => {
    const { labels, raft } = (await update(spec)).spec ?? ClusterSpec.create();
    return [labels, raft];
  };
  const defaults = { labels: { values: {} }, raft: RAFT_DEFAULTS };
  assert.deepEqual(await stored(defaults), [undefined, undefined]);
  const labels = { values: { team: "a" } };
  const expected = [labels, RaftSettings.create({ keepOldSnapshots: 0 })];
  assert.deepEqual(await stored({ labels, raft: { ...RAFT_DEFAULTS, keepOldSnapshots: 0 } }), expected);
  assert.deepEqual(await stored({}), expected);
  await assert.rejects(update({ raft: RaftSettings.create({ electionTick: -1 }) }), /raft\.electionTick/);
  assert.deepEqual(await stored(defaults), [undefined, undefined]);
});

/** The status is read from `at`, by the elapsed time. */
async function waitFor(at: (ms: number) => GetUnlockKeyResponse["pending"]): Promise<GetUnlockKeyResponse> {
  const clock = new ManualClock();
  const startMs = clock.monotonicMs();
  const read = (): Promise<GetUnlockKeyResponse> =>
    Promise.try(() => ({ key: "key", pending: at(clock.monotonicMs() - startMs) }));
  const waiting = untilRewrapped(read, { clock, signal: never });
  await Promise.allSettled([waiting, clock.advance(100_000)]);
  return waiting;
}

test("the wait outlasts a reconnection and an election, and names a manager that never finishes", async () => {
  const m2 = (reachable: boolean): GetUnlockKeyResponse["pending"] => [{ name: "m2", reachable }];
  const interrupted = await waitFor((ms) => {
    if (ms >= 2_000 && ms < 9_000) throw new SwarmError("Unavailable", "no leader");
    return ms < 12_000 ? m2(ms >= 10_000) : [];
  });
  assert.deepEqual(interrupted.pending, []);
  assert.deepEqual((await waitFor(() => m2(false))).pending, m2(false));
  await assert.rejects(
    waitFor(() => m2(true)),
    /m2 did not confirm it: keep any previous unlock key/,
  );
});
