// A backup repository in memory. It knows which data each backup really holds, and checks every removal against that.

import assert from "node:assert/strict";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Random } from "../../../proto/base/random.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { Repositories, StoredBackup } from "../../../proto/model/volume/repository.ts";
import { EPOCH_MS } from "../process.ts";
import type { WorkloadDeps } from "../workload.ts";
import type { Situations } from "./situations.ts";
import { backupsItems } from "../../../manager/mechanisms/trash/backups.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";

const CALL_MAX_MS = 1_500;

interface Contents extends Pick<StoredBackup, "node" | "series" | "volume"> {
  /** Changes when the volume is created again or restored. */
  readonly dataId: string;
  /** The volume's options, which a restore applies again. */
  readonly options?: Readonly<Record<string, string>>;
  /** Empty for a manual backup. */
  readonly scheduleIds: readonly string[];
}

export class SimRepository {
  /** Newest first. */
  #backups: readonly (Contents & StoredBackup)[] = [];
  #count = 0;
  /** By backup ID, whether its item in the trash is being purged. */
  #trashed = new Map<string, boolean>();
  #version = 0;
  readonly #deps: WorkloadDeps;
  readonly #random: Random;
  readonly #situations: Situations;

  constructor(deps: WorkloadDeps, situations: Situations) {
    this.#deps = deps;
    this.#random = deps.fork();
    this.#situations = situations;
  }

  list(volume?: string): readonly (Contents & StoredBackup)[] {
    return this.#backups.filter((each) => volume === undefined || each.volume === volume);
  }

  look(view: ReadTx): void {
    if (view.version <= this.#version) return;
    this.#version = view.version;
    this.#trashed = new Map(
      backupsItems(view).flatMap(({ content, isPurging }) => content.value.ids.map((id) => [id, isPurging] as const)),
    );
  }

  /** Returns the backup's ID. */
  add(contents: Contents): string {
    const { clusterId, scheduler } = this.#deps;
    const id = sha256Hex(String((this.#count += 1)));
    const counts = { createdAtMs: Math.floor(EPOCH_MS + scheduler.nowMs), sizeBytes: 5, entries: 1, capacityBytes: 0 };
    this.#backups = [{ id, kind: "volume", stack: "", clusterId, ...counts, ...contents }, ...this.#backups];
    return id;
  }

  /** For a manager's process. A deposed leader's calls take effect until it notices. */
  client(clock: Clock): Repositories {
    const slowly = async <T>(signal: AbortSignal, action: () => T): Promise<T> => {
      await clock.sleep((this.#random.float() * CALL_MAX_MS) / 2, signal);
      const result = action();
      await clock.sleep((this.#random.float() * CALL_MAX_MS) / 2, signal);
      return result;
    };
    const unused = (): never => assert.fail("the simulated repository does not support this call");
    return {
      list: (_repository, volume, signal) => slowly(signal, () => ({ backups: this.list(volume), isTruncated: false })),
      forget: (_repository, ids, signal) => slowly(signal, () => this.#remove(ids)),
      prune: (_repository, _extent, signal) => slowly(signal, () => undefined),
      isIndexSound: (_repository, signal) => slowly(signal, () => true),
      connect: unused,
      removeKey: unused,
      repairIndex: unused,
      findDamage: unused,
      unlock: unused,
      storeState: unused,
      fetchBlob: unused,
      fetchState: unused,
    };
  }

  #remove(ids: readonly string[]): void {
    const { fail, trace } = this.#deps;
    const removed = this.#backups.filter(({ id }) => ids.includes(id));
    this.#backups = this.#backups.filter((each) => !removed.includes(each));
    for (const { createdAtMs, dataId, id, scheduleIds, volume } of removed) {
      if (this.#trashed.get(id) === true) {
        trace(`backup ${id.slice(0, 8)} of volume ${volume} is purged`);
        this.#situations["backups purged from the trash"] += 1;
        continue;
      }
      const title = `retention removes backup ${id.slice(0, 8)} of volume ${volume}`;
      trace(title);
      if (this.#trashed.has(id)) fail(`${title}, which is in the trash`);
      const newer = this.#backups.filter((each) => each.dataId === dataId && each.createdAtMs > createdAtMs);
      const older = this.#backups.filter((each) => each.volume === volume && each.createdAtMs < createdAtMs);
      if (scheduleIds.length === 0) fail(`${title}, which is manual`);
      if (!scheduleIds.every((schedule) => newer.some((each) => each.scheduleIds.includes(schedule))))
        fail(`${title}, which is the newest of its series`);
      this.#situations["backups removed by retention"] += 1;
      if (older.some((each) => each.scheduleIds.length === 0 && each.dataId === dataId))
        this.#situations["removals that spared an older manual backup"] += 1;
      if (older.some((each) => each.scheduleIds.length > 0 && each.dataId !== dataId))
        this.#situations["removals that spared an earlier series"] += 1;
    }
  }
}
