// Tests that a change of the unlock key survives a crash or an error at any disk call, and replaces the keys below it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_CONF_STATE } from "raft-ts";
import { rewrap } from "../../../../../manager/features/autolock/rewrap.ts";
import { RaftStorage } from "../../../../../manager/persistence/replication/storage/raft-storage.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import type { Clock } from "../../../../../proto/base/clock.ts";
import { isEnvelope } from "../../../../../proto/base/envelope.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { DiskLock, type LockFile } from "../../../../../proto/model/autolock/disk-lock.ts";
import { newUnlockKey } from "../../../../../proto/model/autolock/unlock-key.ts";
import { RecordedStore, type Replica } from "../../../../support/manager/recorded-store.ts";
import { LOSSES, SimDisk } from "../../../../support/sim-disk.ts";

const { signal } = new AbortController();
const random = seededRandom(1);
const [OLD, NEW] = [newUnlockKey(random), newUnlockKey(random)];
const DIR = "/state/manager";
const [LOCK, NODE_KEY] = ["/state/node/autolock", "/state/node/key.pem"];
const RINGS = [`${DIR}/keys.json`, `${DIR}/history/v1/keys.json`];
const META = { raftId: 1, nodeId: "m1", clusterId: "cluster" };
const MEMBERSHIP = { conf: { ...EMPTY_CONF_STATE, voters: [1] }, members: [], removed: [] };
const log = new RecordedStore();
await log.change(2);

function fileOn(disk: SimDisk, path: string): LockFile {
  return {
    path,
    read: () => Promise.resolve(disk.paths.includes(path) ? disk.peek(path).toString() : undefined),
    write: async (text) => {
      await disk.remove(`${path}.tmp`);
      await (await disk.open(`${path}.tmp`, "create")).writeDurably(Buffer.from(text), 0);
      await disk.rename({ from: `${path}.tmp`, to: path });
      await disk.syncDir("/state/node");
    },
    remove: async () => {
      await disk.remove(path);
      await disk.syncDir("/state/node");
    },
    sync: () => disk.syncDir("/state/node"),
  };
}

/** A manager's files, with a log whose entry N holds "entry N" and whose snapshots hold their index. */
class Files {
  readonly disk: SimDisk = new SimDisk();
  /** Every version of the lock file, as freed blocks may hold them. */
  readonly lockTexts: string[] = [];
  readonly lock: DiskLock = new DiskLock(
    {
      ...fileOn(this.disk, LOCK),
      write: (text) => {
        this.lockTexts.push(text);
        return fileOn(this.disk, LOCK).write(text);
      },
    },
    random,
  );
  /** The last entry that the log acknowledged. */
  #durable = 0;
  #storage: RaftStorage | undefined;
  #history: Replica | undefined;

  static async create(unlockKey: string): Promise<Files> {
    const files = new Files();
    await files.lock.create(unlockKey);
    const first = { meta: META, hard: { term: 1, vote: 1, commit: 0 }, entries: [] };
    files.#storage = await RaftStorage.create(files.#options, first, signal);
    for (let count = 1; count <= 14; count++) {
      await files.#renewNodeKey();
      if (count % 6 === 0) await files.#snapshot();
    }
    files.#history = await log.open({ disk: files.disk, lock: files.lock, random });
    log.replay(files.#history);
    await files.#history.historyStore.flush();
    return files;
  }

  get #options(): Parameters<typeof RaftStorage.open>[0] {
    return { disk: this.disk, dir: DIR, lock: this.lock, logger, random, segmentBytes: 512 };
  }

  rewrap(unlockKey: string): Promise<void> {
    let nowMs = 0;
    let saving: Promise<unknown> = Promise.resolve();
    const sleep = async (): Promise<void> => {
      nowMs += 10_000;
      await saving;
    };
    const deps = {
      lock: this.lock,
      storage: defined(this.#storage, "the log"),
      history: defined(this.#history, "the history").historyStore,
      renewNodeKey: () => this.#renewNodeKey(),
      requestSnapshot: () => void (saving = Promise.allSettled([this.#snapshot()])),
      clock: { monotonicMs: () => nowMs, sleep } as unknown as Clock,
    };
    return rewrap(deps, unlockKey, signal);
  }

  /** Opens everything with the one key that fits, checks that nothing is lost, and returns that key. */
  async reopen(keys: readonly string[]): Promise<string> {
    await this.lock.load();
    const key = this.lock.isLocked ? keys.find((each) => each !== "" && this.#unlocks(each)) : "";
    assert.ok(key !== undefined && keys.includes(key), "the disk opens with the old or the new key");
    assert.equal(this.lock.unwrap(this.disk.peek(NODE_KEY).toString(), NODE_KEY), "PRIVATE KEY");
    const storage = defined(await RaftStorage.open(this.#options, signal), "the log");
    this.#storage = storage;
    const snapshot = defined(await storage.loadSnapshot(), "a snapshot");
    assert.equal(Buffer.from(snapshot.bytes).toString(), String(snapshot.meta.index));
    assert.ok(storage.lastIndex() >= this.#durable && storage.firstIndex() <= snapshot.meta.index + 1);
    this.#history = await log.open({ disk: this.disk, lock: this.lock, random });
    log.snapshot(this.#history);
    await log.assertWhole(this.#history);
    return key;
  }

  /** Lists the log's data keys. */
  dataKeys(): readonly string[] {
    const text = this.lock.unwrap(this.disk.peek(`${DIR}/keys.json`).toString(), "the ring");
    return text?.match(/[0-9a-f]{64}/g) ?? [];
  }

  #unlocks(key: string): boolean {
    try {
      this.lock.unlock(key);
      return true;
    } catch (error) {
      if (!isSwarmError(error, "PermissionDenied")) throw error;
      return false;
    }
  }

  async #renewNodeKey(): Promise<void> {
    const storage = defined(this.#storage, "the log");
    const index = storage.lastIndex() + 1;
    const entries = [{ index, term: 1, type: 0, data: Buffer.from(`entry ${index}`) }] as const;
    const { kind } = await storage.append({ hard: { term: 1, vote: 1, commit: index }, entries });
    if (kind === "full") throw new Error("the disk is full");
    this.#durable = index;
    await fileOn(this.disk, NODE_KEY).write(this.lock.wrap("PRIVATE KEY"));
  }

  #snapshot(): Promise<void> {
    const index = this.#durable;
    const meta = { index, term: 1, membership: MEMBERSHIP };
    return defined(this.#storage, "the log").saveSnapshot(meta, [Buffer.from(String(index))]);
  }
}

const CHANGES = { "turning on": ["", NEW], rotating: [OLD, NEW], "turning off": [OLD, ""] } as const;

for (const [name, [from, to]] of Object.entries(CHANGES))
  for (const kind of from === "" ? (["crash", "ENOSPC"] as const) : (["crash"] as const))
    test(`${name} ends with the old or the new key after ${kind} at any disk call, and can be repeated`, async () => {
      const seen = new Set<string>();
      for (let call = 1, isReached = true; isReached; call++) {
        const files = await Files.create(from);
        const { disk, lock } = files;
        const oldKeys = files.dataKeys();
        const oldFiles = disk.paths.filter((path) => /\/(wal|snap)\//.test(path) && !/spare|tmp/.test(path));
        assert.ok(oldKeys.length > 0 && oldFiles.length > 3);
        disk.arm({ call, kind });
        const [result] = await Promise.allSettled([files.rewrap(to)]);
        if (result.status === "rejected") assert.notEqual((result.reason as Error).name, "AssertionError");
        isReached = disk.calls >= call;
        disk.restart(LOSSES[call % LOSSES.length] ?? "torn", seededRandom(call));
        const key = await files.reopen([from, to]);
        seen.add(key);
        if (result.status === "fulfilled") assert.ok(lock.isAt(to), `call ${call}: success is durable`);
        if (!lock.isAt(to)) await files.rewrap(to);
        disk.restart("lose", random);
        assert.equal(await files.reopen([to]), to);
        assert.deepEqual(
          [...files.dataKeys(), ...disk.paths].filter((each) => [...oldKeys, ...oldFiles].includes(each)),
          [],
        );
        const readable = disk.paths.filter((path) => /noncePrefix|PRIVATE KEY/.test(disk.peek(path).toString()));
        assert.deepEqual(readable, to === "" ? [...RINGS, NODE_KEY].sort() : []);
        for (const text of files.lockTexts.filter((each) => !isEnvelope(each))) {
          const recovered = new DiskLock({ ...fileOn(disk, LOCK), read: () => Promise.resolve(text) }, random);
          await recovered.load();
          for (const path of [...RINGS, NODE_KEY])
            assert.throws(() => recovered.unwrap(disk.peek(path).toString(), path), /encrypted by autolock/);
        }
      }
      assert.deepEqual(seen, new Set([from, to]));
    });

test("a lock file that was loaded survives a power failure, although its writer died before syncing it", async () => {
  const disk = new SimDisk();
  await (await disk.open(LOCK, "create")).writeDurably(Buffer.from(`${"ab".repeat(32)}\n`), 0);
  const lock = new DiskLock(fileOn(disk, LOCK), random);
  await lock.load();
  const stored = lock.wrap("PRIVATE KEY");
  disk.restart("lose", random);
  await lock.load();
  assert.equal(lock.unwrap(stored, NODE_KEY), "PRIVATE KEY");
});

test("without the lock's keys, the log is refused and the history is left alone", async () => {
  const { disk } = await Files.create(OLD);
  const before = disk.paths.map((path) => disk.peek(path));
  const locked = new DiskLock(fileOn(disk, LOCK), random);
  await locked.load();
  for (const lock of [undefined, locked, new DiskLock(fileOn(disk, "/none"), random)]) {
    await assert.rejects(RaftStorage.open({ disk, dir: DIR, lock, logger, random }, signal), /encrypted by autolock/);
    const replica = await log.open({ disk, lock });
    log.replay(replica);
    await replica.historyStore.close();
  }
  assert.deepEqual(
    disk.paths.map((path) => disk.peek(path)),
    before,
  );
});

test("a corrupt lock file is not taken for a wrong key", async () => {
  const { disk, lock } = await Files.create(OLD);
  const bytes = disk.peek(LOCK);
  disk.poke(LOCK, bytes.fill("A", 50, 60));
  await lock.load();
  assert.throws(() => lock.unlock(NEW), /invalid key provided/);
  assert.throws(() => lock.unlock(OLD), /autolock is corrupt/);
});
