// The keys that encrypt a manager's log and snapshots, stored beside them in one file with mode 0600. Each time the log
// is opened for writing, a new key is made durable before use. A single key would reuse nonces, because torn records
// are overwritten with the same sequence and a restored backup repeats sequences. Unused keys are dropped.
// While autolock is on, the file is encrypted.

import type { Disk } from "../../../../proto/base/disk.ts";
import { diskErrorCode } from "../../../../proto/base/disk.ts";
import type { Random } from "../../../../proto/base/random.ts";
import type { DiskLock } from "../../../../proto/model/autolock/disk-lock.ts";
import { LockedFileError, isEnvelope } from "../../../../proto/base/envelope.ts";
import { KEY_BYTES, NONCE_PREFIX_BYTES, type EncryptionKey, secretKey } from "./encryption.ts";
import { damagedLogError } from "./wal-errors.ts";

/** Far more than are ever in use. A file with more keys is invalid. */
const KEYS_MAX = 65_536;
const FILE_BYTES_MAX = 16_777_216;

export interface KeyRingOptions {
  readonly disk: Disk;
  /** The manager's state directory. */
  readonly dir: string;
  readonly random: Random;
  readonly lock?: DiskLock | undefined;
}

export class KeyRing {
  readonly #options: KeyRingOptions;
  /** Invariant: matches the file, or is undefined if there is no file. */
  #keys: readonly EncryptionKey[] | undefined;
  /** The key that was created since the log was opened. */
  #current: Promise<EncryptionKey> | undefined;
  readonly #used: Set<number> = new Set<number>();
  /** Keys with lower ids are retired. */
  #firstLiveId = 0;

  private constructor(options: KeyRingOptions, keys: readonly EncryptionKey[] | undefined) {
    this.#options = options;
    this.#keys = keys;
  }

  /** Throws LockedFileError if the file cannot be decrypted, and another FailedPrecondition if it is corrupt. */
  static async open(options: KeyRingOptions): Promise<KeyRing> {
    const path = keysPath(options.dir);
    const text = await readText(options.disk, path);
    if (text === undefined) return new KeyRing(options, undefined);
    if (options.lock === undefined && isEnvelope(text)) throw new LockedFileError(path);
    const keys = decodeKeys(options.lock === undefined ? text : (options.lock.unwrap(text, path) ?? ""));
    if (keys === undefined) throw damagedLogError({ path, detail: "it does not hold the log's encryption keys" });
    return new KeyRing(options, keys);
  }

  /** Looks up a key and marks it as in use. Throws FailedPrecondition if it is missing. */
  find(id: number, sealed: { readonly path: string }): EncryptionKey {
    const key = this.#keys?.find((each) => each.id === id);
    if (key !== undefined) {
      this.#used.add(id);
      return key;
    }
    const keys = keysPath(this.#options.dir);
    const why = this.#keys === undefined ? `but ${keys} is missing` : `which ${keys} does not hold`;
    throw damagedLogError({ path: sealed.path, detail: `it is encrypted with key ${id}, ${why}` });
  }

  /**
   * Returns the durable key for new data. Call it only after all retained data was read, because it drops unused keys.
   * A failure changes nothing.
   */
  current(): Promise<EncryptionKey> {
    this.#current ??= this.#make().catch((error: unknown) => {
      this.#current = undefined;
      throw error;
    });
    return this.#current;
  }

  /** Switches to a new key and retires the others. `retire`, `dropRetired` and `rewrite` must not overlap. */
  async retire(): Promise<void> {
    // Once `current` has resolved, it writes no more.
    await this.current();
    const made = await this.#make();
    this.#current = Promise.resolve(made);
    this.#firstLiveId = made.id;
  }

  isRetired(id: number): boolean {
    return id < this.#firstLiveId;
  }

  /** Call it once no file uses a retired key. */
  async dropRetired(): Promise<void> {
    const keys = (this.#keys ?? []).filter(({ id }) => !this.isRetired(id));
    await this.#write(keys);
    this.#keys = keys;
  }

  /** Writes the file again, encrypted as the lock now requires. */
  async rewrite(): Promise<void> {
    if (this.#keys !== undefined) await this.#write(this.#keys);
  }

  async #make(): Promise<EncryptionKey> {
    const { random } = this.#options;
    const before = this.#keys ?? [];
    const made: EncryptionKey = {
      id: before.reduce((most, each) => Math.max(most, each.id), 0) + 1,
      key: secretKey(random.bytes(KEY_BYTES)),
      noncePrefix: random.bytes(NONCE_PREFIX_BYTES),
    };
    const keys = [...before.filter((each) => this.#used.has(each.id)), made];
    await this.#write(keys);
    this.#keys = keys;
    this.#used.add(made.id);
    return made;
  }

  async #write(keys: readonly EncryptionKey[]): Promise<void> {
    const { disk, dir, lock } = this.#options;
    const text = lock?.wrap(encodeKeys(keys)) ?? encodeKeys(keys);
    const path = keysPath(dir);
    const draft = `${path}.tmp`;
    await disk.makeDir(dir);
    await disk.remove(draft);
    const file = await disk.open(draft, "create");
    try {
      await file.write(Buffer.from(text), 0);
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.rename({ from: draft, to: path });
    await disk.syncDir(dir);
  }
}

function keysPath(dir: string): string {
  return `${dir}/keys.json`;
}

async function readText(disk: Disk, path: string): Promise<string | undefined> {
  try {
    const file = await disk.open(path, "read");
    try {
      return Buffer.from(
        await file.read({ offset: 0, length: Math.min(await file.size(), FILE_BYTES_MAX) }),
      ).toString();
    } finally {
      await file.close();
    }
  } catch (error) {
    if (diskErrorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

function encodeKeys(keys: readonly EncryptionKey[]): string {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  const plain = keys.map(({ id, key, noncePrefix }) => ({ id, key: hex(key.export()), noncePrefix: hex(noncePrefix) }));
  return `${JSON.stringify({ keys: plain }, undefined, 1)}\n`;
}

function decodeKeys(text: string): readonly EncryptionKey[] | undefined {
  let plain: unknown;
  try {
    plain = JSON.parse(text);
  } catch {
    return undefined;
  }
  const list: unknown = isObject(plain) ? plain["keys"] : undefined;
  if (!Array.isArray(list) || list.length === 0 || list.length > KEYS_MAX) return undefined;
  const keys = list.map(decodeKey);
  const whole = keys.filter((each) => each !== undefined);
  return whole.length === keys.length ? whole : undefined;
}

function decodeKey(plain: unknown): EncryptionKey | undefined {
  if (!isObject(plain)) return undefined;
  const id = plain["id"];
  const key = fromHex(plain["key"], KEY_BYTES);
  const noncePrefix = fromHex(plain["noncePrefix"], NONCE_PREFIX_BYTES);
  if (typeof id !== "number" || !Number.isInteger(id) || id < 1 || id > 0xffff_ffff) return undefined;
  return key === undefined || noncePrefix === undefined ? undefined : { id, key: secretKey(key), noncePrefix };
}

function fromHex(text: unknown, bytes: number): Uint8Array | undefined {
  if (typeof text !== "string" || !/^[0-9a-f]*$/.test(text) || text.length !== bytes * 2) return undefined;
  return new Uint8Array(Buffer.from(text, "hex"));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
