// A manager's lock file. It holds the disk keys, which encrypt the node's key and the key rings, and is itself
// encrypted with the unlock key. To change that key, call `begin`, rewrite those files, and call `finish`, until `isAt`.
// Invariant: the lock file has the disk key of every stored file, so a crash leaves the old or the new key valid.

import { assert } from "../../base/assert.ts";
import { SwarmError, preconditionError } from "../../base/errors.ts";
import type { Random } from "../../base/random.ts";
import { LockedFileError, decryptEnvelope, encryptEnvelope, isEnvelope } from "../../base/envelope.ts";
import { parseUnlockKey } from "./unlock-key.ts";

const KEY_BYTES = 32;

/** Both changes must be atomic and durable. */
export interface LockFile {
  readonly path: string;
  read(): Promise<string | undefined>;
  write(text: string): Promise<void>;
  remove(): Promise<void>;
  /** Makes an interrupted change durable, if `read` already shows it. */
  sync(): Promise<void>;
}

/** Calls that change the file must not overlap. In all methods, an empty unlock key means that autolock is off. */
export class DiskLock {
  readonly #file: LockFile;
  readonly #random: Random;
  /** The file's text while it is not decrypted. */
  #locked: string | undefined;
  /** The key that opens the file. */
  #unlockKey = "";
  /** Newest first. Empty if there is no file. */
  #keys: readonly Uint8Array[] = [];
  /** Encrypts what is written from now on. */
  #current: Uint8Array | undefined;
  /** The unlock key that `begin` has prepared for. */
  #next: string | undefined;

  constructor(file: LockFile, random: Random) {
    this.#file = file;
    this.#random = random;
  }

  /** Reads the file, and forgets all keys. Throws FailedPrecondition if it is corrupt. */
  async load(): Promise<void> {
    // Otherwise a power failure could take away the keys of files that are written from now on.
    await this.#file.sync();
    const text = await this.#file.read();
    this.#set("", []);
    if (text === undefined) return;
    if (isEnvelope(text)) this.#locked = text;
    else this.#set("", this.#parse(text));
  }

  get isLocked(): boolean {
    return this.#locked !== undefined;
  }

  get exists(): boolean {
    return this.isLocked || this.#keys.length > 0;
  }

  /** Throws InvalidArgument for a malformed key, and PermissionDenied for a wrong one. */
  unlock(unlockKey: string): void {
    assert(this.#locked !== undefined, "only a locked file is unlocked");
    const key = parseUnlockKey(unlockKey);
    try {
      this.#set(unlockKey.trim(), this.#parse(decryptEnvelope(this.#locked, [key], this.#file.path)));
    } catch (error) {
      if (!(error instanceof LockedFileError)) throw error;
      throw new SwarmError("PermissionDenied", "swarm could not be unlocked: invalid key provided");
    }
  }

  /** Returns the text unchanged while autolock is off. */
  wrap(text: string): string {
    if (this.isLocked) throw new LockedFileError(this.#file.path);
    return this.#current === undefined ? text : encryptEnvelope(text, this.#current, this.#random);
  }

  /** Returns undefined for a corrupt file. Throws LockedFileError, which names it `what`, if its key is missing. */
  unwrap(stored: string, what: string): string | undefined {
    return isEnvelope(stored) ? decryptEnvelope(stored, this.#keys, what) : stored;
  }

  /** Whether the disk opens with this key, and no change is under way. */
  isAt(unlockKey: string): boolean {
    const keys = unlockKey === "" ? 0 : 1;
    return !this.isLocked && this.#next === undefined && this.#unlockKey === unlockKey && this.#keys.length === keys;
  }

  /** For a node that has stored nothing to protect yet. Does nothing if there is a file already. */
  async create(unlockKey: string): Promise<void> {
    if (unlockKey === "" || this.exists) return;
    const keys = [this.#random.bytes(KEY_BYTES)];
    await this.#write(unlockKey, keys);
    this.#set(unlockKey, keys);
  }

  /** From now on, `wrap` uses a new disk key, or none. The disk still opens with the old unlock key. */
  async begin(unlockKey: string): Promise<void> {
    assert(!this.isLocked, "a locked file is not changed");
    if (this.#next === unlockKey) return;
    const key = unlockKey === "" ? undefined : this.#random.bytes(KEY_BYTES);
    if (key !== undefined) {
      await this.#write(this.#unlockKey, [key, ...this.#keys]);
      this.#keys = [key, ...this.#keys];
    }
    this.#current = key;
    this.#next = unlockKey;
  }

  /**
   * Switches to the new unlock key and drops the old disk keys. Every file must have been rewritten since `begin`. A disk
   * key that was stored unencrypted may survive in freed blocks, so it gets a successor, which needs another round.
   */
  async finish(): Promise<void> {
    const next = this.#next;
    assert(next !== undefined, "a change has begun");
    if (this.#current === undefined) return this.remove();
    const keys = this.#unlockKey === "" ? [this.#random.bytes(KEY_BYTES), this.#current] : [this.#current];
    await this.#write(next, keys);
    this.#set(next, keys);
  }

  /** Call it once no file needs a disk key. */
  async remove(): Promise<void> {
    await this.#file.remove();
    this.#set("", []);
  }

  #set(unlockKey: string, keys: readonly Uint8Array[]): void {
    this.#locked = undefined;
    this.#next = undefined;
    this.#unlockKey = unlockKey;
    this.#keys = keys;
    this.#current = keys[0];
  }

  #write(unlockKey: string, keys: readonly Uint8Array[]): Promise<void> {
    const text = keys.map((key) => `${Buffer.from(key).toString("hex")}\n`).join("");
    return this.#file.write(unlockKey === "" ? text : encryptEnvelope(text, parseUnlockKey(unlockKey), this.#random));
  }

  #parse(text: string | undefined): readonly Uint8Array[] {
    if (text === undefined || !/^([0-9a-f]{64}\n)+$/.test(text))
      throw preconditionError(
        `${this.#file.path} is corrupt: restore it, or run \`tsswarm swarm leave --force\` and join again`,
      );
    return text
      .trim()
      .split("\n")
      .map((line) => Buffer.from(line, "hex"));
  }
}
