// Tests the alerts and metrics for backups, replicas and moves.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AlertPass } from "../../../../../manager/features/alerts/alert-pass.ts";
import { AnnouncePass } from "../../../../../manager/features/alerts/announce.ts";
import { volumeFamilies } from "../../../../../manager/app/metrics/volumes.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import type { WriteTx } from "../../../../../manager/persistence/store/tx.ts";
import { createJob } from "../../../../../manager/mechanisms/volumes/jobs.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { Webhook } from "../../../../../proto/gen/alerts.ts";
import { ReplicateWork } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../../../proto/gen/volume-moves.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { memoryStore } from "../../../../support/manager/cluster-state.ts";
import { backupState, homeCopy, replicaCopy, volumeMove } from "../../../../support/fixtures/volume-activity.ts";
import type { Body } from "../../../../support/fixtures/webhooks.ts";
import { CATALOG } from "../../../../../manager/features/catalog.ts";

const MINUTE_MS = 60_000;

/** Runs only the two alert passes, at the times that they request. */
class Leader {
  nowMs = Date.UTC(2030, 0, 1);
  readonly store: Store = memoryStore({ ...systemClock, now: () => this.nowMs });
  #ids = 0;
  readonly #passes = [AlertPass, AnnouncePass].map(
    (Pass) => new Pass(() => `id${(this.#ids += 1)}`, CATALOG.alertChecks),
  );

  static async hooked(): Promise<Leader> {
    const leader = new Leader();
    leader.store.subscribe(({ events }) => {
      for (const event of events) for (const pass of leader.#passes) pass.observe(event);
    });
    await leader.after(0, (tx) =>
      tx.webhooks.create(withMeta(Webhook.create({ id: "hook", url: "https://a.example" }))),
    );
    return leader;
  }

  /** Makes the change, and returns the texts of the messages in the following minutes. */
  async after(minutes: number, change: (tx: WriteTx) => unknown = () => undefined): Promise<readonly string[]> {
    const endMs = this.nowMs + minutes * MINUTE_MS;
    await this.store.update(change);
    for (;;) {
      let nextMs = Infinity;
      for (const pass of this.#passes)
        nextMs = Math.min(nextMs, (await this.store.update((tx) => pass.run(tx, this.nowMs, 100))) ?? Infinity);
      this.nowMs = Math.min(endMs, nextMs);
      if (nextMs > endMs) break;
    }
    return this.store.update((tx) =>
      tx.webhookMessages.all().map(({ body, id }) => {
        tx.webhookMessages.remove(id);
        return (JSON.parse(body) as Body).text;
      }),
    );
  }
}

test("a backup is overdue after an hour, then fails, and one success resolves both alerts", async () => {
  const leader = await Leader.hooked();
  const dueAtMs = leader.nowMs;
  assert.deepEqual(await leader.after(59, (tx) => tx.backupStates.create(backupState({ dueAtMs }))), []);
  assert.deepEqual(await leader.after(2), [
    "[FIRING] backup `data to s3` is overdue: `it was due at 2030-01-01T00:00:00.000Z`",
  ]);
  assert.deepEqual(await leader.after(5, (tx) => tx.backupStates.update(backupState({ dueAtMs, error: "no space" }))), [
    "[FIRING] backup `data to s3` failed: `no space`",
  ]);
  const succeeded = backupState({ dueAtMs: leader.nowMs + 60 * MINUTE_MS });
  assert.deepEqual((await leader.after(5, (tx) => tx.backupStates.update(succeeded))).toSorted(), [
    "[RESOLVED] backup `data to s3` is no longer failing",
    "[RESOLVED] backup `data to s3` is no longer overdue",
  ]);
});

test("a replica that is not refreshed raises an alert until it is", async () => {
  const leader = await Leader.hooked();
  const fresh = (): ReturnType<typeof replicaCopy> => replicaCopy(leader.nowMs);
  await leader.after(0, (tx) => tx.volumes.create(homeCopy()));
  assert.deepEqual(await leader.after(3, (tx) => tx.volumes.create(fresh())), []);
  assert.match(
    (await leader.after(2)).join(),
    /^\[FIRING\] volume `data` .*replica of volume data on w2 is 4 minutes old`$/,
  );
  assert.match((await leader.after(2, (tx) => tx.volumes.update(fresh()))).join(), /^\[RESOLVED\] volume `data`/);
});

test("a replica counts as missing only when its first transfer has not advanced for five minutes", async () => {
  const leader = await Leader.hooked();
  const work = { $case: "replicate", value: ReplicateWork.create() } as const;
  assert.deepEqual(await leader.after(4, (tx) => tx.volumes.create(homeCopy())), []);
  const job = { id: "job", volume: "data", nodeId: "n2", ownerId: "n1.data", work };
  assert.deepEqual(await leader.after(4, (tx) => createJob(tx, job)), []);
  assert.match((await leader.after(2)).join(), /^\[FIRING\] .*has 0 of 1 replicas`$/);
});

test("each failed move raises an alert, which a completed move resolves", async () => {
  const leader = await Leader.hooked();
  const move = (id: string, phase: VolumeMove_Phase): Promise<readonly string[]> =>
    leader.after(2, (tx) =>
      tx.volumeMoves.create(volumeMove({ id, phase, sourceNodeId: "n1", error: `error of ${id}` })),
    );
  await leader.after(0, (tx) => tx.volumes.create({ ...homeCopy(), disk: undefined }));
  assert.deepEqual(await move("a", VolumeMove_Phase.FAILED), ["[FIRING] volume `data` failed to move: `error of a`"]);
  assert.deepEqual(await move("b", VolumeMove_Phase.FAILED), ["[FIRING] volume `data` failed to move: `error of b`"]);
  assert.deepEqual(await move("c", VolumeMove_Phase.COPYING), []);
  assert.deepEqual(await move("d", VolumeMove_Phase.COMPLETE), [
    "[RESOLVED] volume `data` no longer has a failed move",
  ]);
});

test("metrics appear with the replicas, backups and moves that they describe", async () => {
  const { nowMs, store } = new Leader();
  assert.deepEqual(volumeFamilies(store.view(), nowMs), []);
  await store.update((tx) => {
    for (const copy of [homeCopy(), replicaCopy(nowMs - 5 * MINUTE_MS)]) tx.volumes.create(copy);
    tx.backupStates.create(backupState({ succeededAtMs: 7_000, dueAtMs: 8_000 }));
    tx.volumeMoves.create(volumeMove({ phase: VolumeMove_Phase.COPYING }));
  });
  const lines = volumeFamilies(store.view(), nowMs).flatMap(({ name, points }) =>
    points.map(({ labels = {}, value }) => `${name}{${Object.values(labels).join()}} ${value}`),
  );
  assert.deepEqual(lines.slice(0, 8), [
    "tsswarm_volume_replica_age_seconds{data,w2,n2} 300",
    "tsswarm_volume_desired_replicas{data,w1,n1} 1",
    "tsswarm_volume_current_replicas{data,w1,n1} 0",
    "tsswarm_backup_last_success_timestamp_seconds{data,s3} 7",
    "tsswarm_backup_failed{data,s3} 0",
    "tsswarm_backup_overdue{data,s3} 1",
    "tsswarm_volume_moves{preparing} 0",
    "tsswarm_volume_moves{copying} 1",
  ]);
});
