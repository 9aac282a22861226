// Tests the rules that every migration of the cluster's state relies on, with migrations made for the purpose.

import assert from "node:assert/strict";
import { test } from "node:test";
import { finishMigrations } from "../../../../../manager/lifecycle/migrations/on-leader.ts";
import { draftStore } from "../../../../../manager/lifecycle/membership/initial-state.ts";
import { type Migration, everyServiceSpec } from "../../../../../manager/lifecycle/migrations/migration.ts";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { Cluster, Service } from "../../../../../proto/gen/objects.ts";
import { type ClusterSpec, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { isMigrated } from "../../../../../proto/model/migrated.ts";
import { normalizeCluster, normalizeService } from "../../../../../proto/model/objects.ts";
import { FakeProposer } from "../../../../support/manager/fake-proposer.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const MARK_OLD: Migration = {
  name: "test",
  level: LEVEL,
  when: "after the upgrade",
  changes: everyServiceSpec((spec) => ({ ...spec, labels: { ...spec.labels, old: "yes" } })),
};

async function upgraded(spec: Partial<ClusterSpec> = {}) {
  const clock = new ManualClock();
  const store = draftStore(clock, undefined);
  const upgrade = { isFinished: false };
  store.attach(new FakeProposer(), {
    rejection: ({ level }) => (upgrade.isFinished || level < LEVEL ? undefined : "it can be rolled back"),
  });
  await store.update((tx) => tx.clusters.create(normalizeCluster(Cluster.fromPartial({ id: "c", spec }))));
  return { clock, store, upgrade };
}

function addService(store: Store, id: string, labels: Record<string, string> = {}): Promise<void> {
  const spec = { name: id, labels };
  return store.update((tx) => tx.services.create(normalizeService(Service.create({ id, spec, previousSpec: spec }))));
}

function unmarked(store: Store): readonly string[] {
  const services = store.view().services.all();
  return services.filter((each) => !each.spec.labels["old"] || !each.previousSpec?.labels["old"]).map(({ id }) => id);
}

test("an old default is recorded for every service that ran under it, and for no later one", async () => {
  const { store, upgrade } = await upgraded();
  await addService(store, "before");
  assert.equal(await migrateState(store, [MARK_OLD]), false);
  await addService(store, "during");
  assert.deepEqual(unmarked(store).toSorted(), ["before", "during"]);
  upgrade.isFinished = true;
  await Promise.all([migrateState(store, [MARK_OLD]), addService(store, "meanwhile")]);
  await addService(store, "after");
  await migrateState(store, [MARK_OLD]);
  assert.deepEqual(unmarked(store), ["after"]);
});

test("many or large objects take several transactions, and keep their times", async () => {
  const { clock, store, upgrade } = await upgraded();
  for (let at = 0; at < 450; at += 1) await addService(store, `s${at}`, at < 8 ? { big: "x".repeat(200_000) } : {});
  const { updatedAtMs } = store.view().services.get("s0")?.meta ?? assert.fail();
  await clock.advance(1_000);
  upgrade.isFinished = true;
  await migrateState(store, [MARK_OLD]);
  assert.deepEqual([unmarked(store), store.view().services.get("s0")?.meta.updatedAtMs], [[], updatedAtMs]);
});

test("a migration that never settles fails, and changes nothing", async () => {
  const { store, upgrade } = await upgraded();
  await addService(store, "web");
  upgrade.isFinished = true;
  const changes = everyServiceSpec((spec) => ({ ...spec, name: `${spec.name}x` }));
  await assert.rejects(migrateState(store, [{ ...MARK_OLD, changes }]), /"test" keeps changing service web/);
  assert.deepEqual([store.view().services.get("web")?.spec.name, isMigrated(store.view(), LEVEL)], ["web", false]);
});

test("a leader keeps the user's settings, and ends the migrations when the upgrade is finished", async () => {
  const spec = {
    onVolumeUnavailable: VolumePolicy.EMPTY,
    networkIsolation: true,
    addressPools: [{ base: "10.9.0.0/16", size: 24 }],
  };
  const { clock, store, upgrade } = await upgraded(spec);
  const log = { readBarrier: () => Promise.resolve() };
  const done = finishMigrations({ clock, log, logger, store }, new Set(), new AbortController().signal);
  await clock.advance(5_000);
  assert.equal(isMigrated(store.view(), LEVEL), false);
  upgrade.isFinished = true;
  await clock.advance(1_000);
  await done;
  assert.partialDeepStrictEqual(store.view().clusters.all(), [{ migratedLevel: LEVEL, spec }]);
});
