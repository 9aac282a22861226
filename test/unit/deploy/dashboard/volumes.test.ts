// Tests what the dashboard shows of moves, replicas and backups, from what a viewer may see.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MutableSnapshot } from "../../../../deploy/client/queries/snapshot.ts";
import type { ViewContext } from "../../../../deploy/dashboard/server/handlers.ts";
import { VOLUME_VIEWS } from "../../../../deploy/dashboard/server/views/volumes.ts";
import { overviewOf } from "../../../../deploy/dashboard/server/views/overview.ts";
import { volumeActivity } from "../../../../deploy/dashboard/server/views/volumes/activity.ts";
import { volumeRows } from "../../../../deploy/dashboard/server/views/volumes/rows.ts";
import { volume } from "../../../../manager/control/view/objects.ts";
import * as masks from "../../../../manager/control/view/volumes.ts";
import { StoreChange } from "../../../../proto/gen/control.ts";
import { RestoreTest } from "../../../../proto/gen/restore-tests.ts";
import { CopyWork, VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { ClusterVolume, VolumeCopy, VolumeProtection } from "../../../../proto/gen/volumes.ts";
import { backupState, homeCopy, replicaCopy, volumeMove } from "../../../support/fixtures/volume-activity.ts";

const NOW_MS = 100_000_000;

function snapshotOf(...objects: readonly StoreChange["object"][]): MutableSnapshot {
  const snapshot = new MutableSnapshot();
  for (const object of objects) snapshot.apply({ ...StoreChange.create(), object });
  return snapshot;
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
      "data",
      NOW_MS,
    ).operations;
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
    const rows = volumeActivity(snapshot, "data", NOW_MS).replicas.map(({ atMs, status }) => [status.label, atMs]);
    return [...rows.flat(), overviewOf(snapshot, NOW_MS).attention.items.length];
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
  const backups = states.flatMap((_, id) => volumeActivity(snapshot, `v${id}`, NOW_MS).destinations);
  const { items } = overviewOf(snapshot, NOW_MS).attention;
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
    volumeRows(snapshot, [ClusterVolume.create({ ...homeCopy(), status: "home" })], NOW_MS).map(
      ({ backup, name, status }) => [name, status.label, backup?.status.label, backup?.atMs, backup?.testedAtMs],
    ),
    [
      ["data", "Available", "No backup", 0, 0],
      ["db", "Backup only", "Test failed", 7, 5],
    ],
  );
  assert.deepEqual(
    overviewOf(snapshot, NOW_MS).attention.items.map(({ label }) => label),
    ["Restore test failed"],
  );
});

test("a volume's row follows its current copies, and tells separate data from copies", () => {
  const shown = (...copies: readonly (readonly [status: string, record: Partial<VolumeCopy>])[]): unknown[] => {
    const all = copies.map(([status, record], at) => ({
      hasData: true,
      ...record,
      status,
      name: "data",
      nodeId: `n${at}`,
      id: `n${at}.data`,
    }));
    const snapshot = snapshotOf(
      { $case: "backupState", value: backupState({ volume: "data", succeededAtMs: 7, dueAtMs: NOW_MS + 1 }) },
      ...all.map((copy) => ({ $case: "volume", value: { ...VolumeCopy.create(), ...copy } }) as const),
    );
    const rows = volumeRows(
      snapshot,
      all.map((copy) => ClusterVolume.create(copy)),
      NOW_MS,
    );
    return rows.flatMap(({ backup, isSeparate, status }) => [status.label, isSeparate, backup?.status.label]);
  };
  const [home, replica, shared] = [homeCopy(), replicaCopy(1), { shared: true }];
  assert.deepEqual(shown(["home", home], ["node down", replica]), ["Available", false, "Not tested"]);
  assert.deepEqual(shown(["node down", home], ["replica", replica]), ["Node down", false, "Not tested"]);
  assert.deepEqual(shown(["stale", { stale: true }]), ["No current copy", false, "Not tested"]);
  assert.deepEqual(shown(["local", {}], ["local", {}]), ["Available", true, "Of one node"]);
  assert.deepEqual(shown(["local", {}], ["node down", {}]), ["Node down", true, "Of one node"]);
  assert.deepEqual(shown(["shared", shared], ["node down", shared]), ["Shared", false, "Not tested"]);
});

test("a volume shows its protection, and the overview lists a lost one", () => {
  const shown = (fields: Partial<VolumeProtection>): unknown[] => {
    const protection = VolumeProtection.create({ standbyHostname: "w2", maxLossMs: 50_000, ...fields });
    const snapshot = snapshotOf({ $case: "volume", value: volume({ ...homeCopy(), disk: undefined, protection }) });
    const { failover } = volumeRows(snapshot, [ClusterVolume.create({ name: "data" })], NOW_MS)[0] ?? {};
    return [
      failover?.status.label,
      failover?.detail,
      ...overviewOf(snapshot, NOW_MS).attention.items.map(({ label }) => label),
    ];
  };
  assert.deepEqual(shown({}), ["Protected", "It fails over to w2 by itself, losing at most 50s of writes"]);
  assert.deepEqual(shown({ problem: "it has no lease: secret", lost: true }), [
    "Unprotected",
    "It cannot fail over by itself, because it has no lease: <hidden>",
    "Volume unprotected",
  ]);
});

test("a host path has a page, whatever characters it contains", async () => {
  const name = "/srv/c++ (old";
  const volumes = [name, "/srv"].map((each) => ClusterVolume.create({ name: each, nodeId: "a", status: "home" }));
  const control = {
    async *listClusterVolumes({ filters }: { readonly filters: readonly unknown[] }) {
      assert.deepEqual(filters, []);
      yield await Promise.resolve({ volumes, warnings: [] });
    },
  };
  const context = { control, nowMs: NOW_MS, snapshot: snapshotOf() } as unknown as ViewContext;
  const shown = await VOLUME_VIEWS.volume.load(context, { name });
  assert.deepEqual(
    shown.volumes.map((row) => row.name),
    [name],
  );
});
