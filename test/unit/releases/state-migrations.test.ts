// Runs the migrations of the cluster's state on the backups of every release: twice, interrupted, and while an upgrade
// can be rolled back.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { decodeBackup } from "../../../manager/features/state-backup/format.ts";
import { savedStore } from "../../../manager/features/state-backup/restore.ts";
import { migrateState } from "../../../manager/lifecycle/migrations/run.ts";
import { oldBehaviorRisks } from "../../../manager/features/readiness/upkeep.ts";
import { KIND_NAMES } from "../../../manager/persistence/store/kinds.ts";
import type { LevelGate } from "../../../manager/persistence/store/level-gate.ts";
import { Store } from "../../../manager/persistence/store/store.ts";
import { VolumePolicy } from "../../../proto/gen/specs.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { backupOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const HELD: LevelGate = { rejection: ({ level }) => (level >= LEVEL ? "the upgrade is not finished" : undefined) };

/** Returns the release's state in a log that drops every change after the first `commitsMax`. */
async function open(release: string, { commitsMax = Infinity, gate }: { commitsMax?: number; gate?: LevelGate } = {}) {
  const { index, state } = await decodeBackup(Readable.from([backupOf(release)]));
  const store = new Store({ now: () => 0 });
  store.restore(state, index);
  const lead = (most: number, levelGate?: LevelGate): void =>
    store.attach(
      {
        propose: (_changes, onCommit) => {
          if (store.version >= index + most) return Promise.resolve({ kind: "dropped", reason: "the leader changed" });
          onCommit(store.version + 1);
          return Promise.resolve({ kind: "committed", index: store.version });
        },
      },
      levelGate,
    );
  lead(commitsMax, gate);
  return { store, index, leadAgain: () => lead(Infinity) };
}

function objectsOf(store: Store): ReadonlyMap<string, object> {
  const objects = KIND_NAMES.flatMap((kind) => [...store.view()[`${kind}s`].all()]);
  return new Map(objects.map((object) => [object.id, { ...object, meta: undefined }]));
}

function outdatedTasks(store: Store): readonly string[] {
  const view = store.view();
  const running = view.tasks.all().filter(({ desiredState }) => wantsToRun(desiredState));
  assert.ok(running.length > 0);
  return running
    .filter((task) => isOutdated(view, task, view.services.get(task.serviceId) ?? assert.fail()))
    .map(({ id }) => id);
}

for (const { commit: release, level } of RELEASES) {
  test(`the state of ${release} is migrated whole, with no task outdated, and only once`, async () => {
    const { store } = await open(release);
    const ids = [...objectsOf(store).keys()].sort();
    assert.equal(await migrateState(store), true);
    assert.deepEqual([[...objectsOf(store).keys()].sort(), outdatedTasks(store)], [ids, []]);
    const { migratedLevel, needsLevel, spec } = store.view().clusters.all()[0] ?? assert.fail();
    assert.deepEqual([migratedLevel, needsLevel], [LEVEL, LEVEL]);
    assert.deepEqual([spec.onVolumeUnavailable, spec.networkIsolation], [VolumePolicy.WAIT, level >= 3]);
    assert.equal(spec.addressPools[0]?.base === "10.0.0.0/8", level < 3);
    const risks = [...oldBehaviorRisks(store.view())].map(({ id }) => id);
    assert.equal(risks.includes("data-path-unencrypted"), level < 5);
    assert.equal(risks.includes("network-isolation-off"), level < 3);
    const files = risks.filter((id) => id.startsWith("file-not-kept/"));
    assert.deepEqual(files, level === 4 ? ["file-not-kept/blog_app"] : []);
    for (const { dueAtMs, schedules } of store.view().backupStates.all())
      assert.equal(schedules.length > 0, dueAtMs > 0);
    const { version } = store;
    assert.equal(await migrateState(store), true);
    assert.equal(store.version, version);
  });

  test(`the state of ${release} stays readable for the previous release until the upgrade is finished`, async () => {
    const { leadAgain, store } = await open(release, { gate: HELD });
    assert.equal(await migrateState(store), false);
    const { needsLevel, version } = store;
    assert.ok(needsLevel < LEVEL && !isMigrated(store.view(), LEVEL));
    assert.equal(store.view().clusters.all()[0]?.spec.onVolumeUnavailable, VolumePolicy.WAIT);
    assert.deepEqual(outdatedTasks(store), []);
    assert.deepEqual([await migrateState(store), store.version], [false, version]);
    leadAgain();
    assert.equal(await migrateState(store), true);
  });

  test(`a leader change at any commit, and a restore, give the state of ${release} the same result`, async () => {
    const { index, store: whole } = await open(release);
    await migrateState(whole);
    for (let commitsMax = 0; commitsMax < whole.version - index; commitsMax += 1) {
      const { leadAgain, store } = await open(release, { commitsMax });
      await assert.rejects(migrateState(store), { code: "Unavailable" });
      leadAgain();
      await migrateState(store);
      assert.deepEqual(objectsOf(store), objectsOf(whole));
    }
    const restored = await savedStore(new ManualClock(), await decodeBackup(Readable.from([backupOf(release)])));
    assert.deepEqual(objectsOf(restored), objectsOf(whole));
  });
}
