// Tests what the dashboard shows of moves, replicas and backups, from what a viewer may see.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Replica } from "../../../../deploy/dashboard/server/cluster/snapshot.ts";
import { attentionOf } from "../../../../deploy/dashboard/server/views/overview/attention.ts";
import { volumeActivity } from "../../../../deploy/dashboard/server/views/resources/volume-activity.ts";
import { volume } from "../../../../manager/users/view/objects.ts";
import * as masks from "../../../../manager/users/view/volumes.ts";
import { StoreChange } from "../../../../proto/gen/control.ts";
import { RestoreTest } from "../../../../proto/gen/restore-tests.ts";
import { CopyWork, VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { backupState, homeCopy, replicaCopy, volumeMove } from "../../../support/fixtures/volume-activity.ts";

const NOW_MS = 100_000_000;

function snapshotOf(...objects: readonly StoreChange["object"][]): Replica {
  const replica = new Replica();
  for (const object of objects) replica.apply({ ...StoreChange.create(), object });
  return replica;
}

test("a move shows the progress of its current pass over all volumes", () => {
  const copy = (id: string, final: boolean, doneBytes: number): StoreChange["object"] => {
    const job = VolumeJob.create({ id, ownerId: "move", status: { doneBytes, totalBytes: 100 } });
    return {
      $case: "volumeJob",
      value: masks.volumeJob({ ...job, work: { $case: "copy", value: CopyWork.create({ final }) } }),
    };
  };
  const shown = (phase: VolumeMove_Phase, ...jobIds: string[]): unknown[] => {
    const move = { $case: "volumeMove", value: masks.volumeMove(volumeMove({ phase, jobIds })) } as const;
    const [row] = volumeActivity(
      snapshotOf(move, copy("a", false, 100), copy("b", false, 20), copy("c", true, 5)),
      NOW_MS,
    ).moves;
    return [row?.status.label, row?.transfer];
  };
  assert.deepEqual(shown(VolumeMove_Phase.COPYING, "a", "b"), ["Copying", { doneBytes: 120, totalBytes: 200 }]);
  assert.deepEqual(shown(VolumeMove_Phase.FINISHING, "c"), ["Copying the rest", { doneBytes: 5, totalBytes: 100 }]);
  assert.deepEqual(shown(VolumeMove_Phase.COMPLETE, "c"), ["Complete", undefined]);
});

test("a replica is missing, current or outdated, and the overview lists an outdated one", () => {
  const shown = (...times: readonly number[]): unknown[] => {
    const copies = [{ ...homeCopy(), meta: { ...homeCopy().meta, updatedAtMs: NOW_MS } }, ...times.map(replicaCopy)];
    const snapshot = snapshotOf(...copies.map((copy) => ({ $case: "volume", value: volume(copy) }) as const));
    const rows = volumeActivity(snapshot, NOW_MS).replicas.map(({ atMs, status }) => [status.label, atMs]);
    return [...rows.flat(), attentionOf(snapshot, NOW_MS).items.length];
  };
  assert.deepEqual(shown(), ["Missing", 0, 0]);
  assert.deepEqual(shown(0), ["First transfer", 0, 0]);
  assert.deepEqual(shown(NOW_MS - 1), ["Current", NOW_MS - 1, 0]);
  assert.deepEqual(shown(1), ["Outdated", 1, 1]);
});

test("a viewer sees that a backup failed or is overdue, but not the error's text", () => {
  const states = [{ error: "cannot read /secret-name" }, { dueAtMs: 1 }, { startedAtMs: 1 }, { succeededAtMs: 1 }];
  const snapshot = snapshotOf(
    ...states.map((fields, id) => {
      const value = masks.backupState(backupState({ ...fields, id: `${id}`, volume: `v${id}` }));
      return { $case: "backupState", value } as const;
    }),
  );
  const [{ backups }, { items }] = [volumeActivity(snapshot, NOW_MS), attentionOf(snapshot, NOW_MS)];
  assert.deepEqual(
    backups.map(({ status }) => status.label),
    ["Failed", "Overdue", "Running", "Backed up"],
  );
  assert.deepEqual(
    items.map(({ label }) => label),
    ["Backup failed", "Backup overdue"],
  );
  assert.doesNotMatch(JSON.stringify([backups, items]), /secret-name/);
});

test("the summary has volumes without a backup, and a failed test needs attention", () => {
  const tested = RestoreTest.create({ id: "t", volume: "db", passed: { endedAtMs: 5 }, failed: { error: "bad page" } });
  const snapshot = snapshotOf(
    { $case: "volume", value: { ...homeCopy(), disk: undefined } },
    { $case: "backupState", value: backupState({ volume: "db", succeededAtMs: 7 }) },
    { $case: "restoreTest", value: tested },
  );
  assert.deepEqual(
    volumeActivity(snapshot, NOW_MS).summaries.map((row) => [
      row.id,
      row.status.label,
      row.backedUpAtMs,
      row.testedAtMs,
    ]),
    [
      ["data", "No backup", 0, 0],
      ["db", "Test failed", 7, 5],
    ],
  );
  assert.deepEqual(
    attentionOf(snapshot, NOW_MS).items.map(({ label }) => label),
    ["Restore test failed"],
  );
});
