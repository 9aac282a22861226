// Stores this node's WireGuard private keys. They are in the run directory, so that a full disk does not stop the
// tunnel, and each step of a key change is one atomic file operation. A copy of the current key outlasts a reboot,
// because without a leader the other nodes cannot learn a new one.

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateWireguardKey, isWireguardKey, wireguardPublicKey } from "../../../native/index.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";

const FILES = { current: "key", next: "next-key", temporary: "key.tmp" } as const;

export interface KeyPair {
  readonly privateKey: string;
  readonly publicKey: string;
}

export interface KeyCopy {
  readonly path: string;
  /** False while the disk must not give access to the cluster. */
  readonly isAllowed: () => boolean;
}

export function newKeyPair(): KeyPair {
  return pairOf(generateWireguardKey());
}

/** Most calls are synchronous, because the files are tiny and in memory. */
export class TunnelKeys {
  copy: KeyCopy | undefined;
  /** The key that could not be written to the copy. */
  #unsaved: KeyPair | undefined;
  readonly #dir: string;
  #current: KeyPair | undefined;
  #next: KeyPair | undefined;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Creates the key on first use. */
  current(): KeyPair {
    return (this.#current ??= this.#read(FILES.current) ?? this.#create(FILES.current, this.#readCopy()));
  }

  /** A failed write is not retried, and the node then needs a leader when it has rebooted. */
  async updateCopy(): Promise<void> {
    const { copy } = this;
    const key = this.current();
    if (copy === undefined) return;
    if (copy.isAllowed() && this.#unsaved !== key && textOf(copy.path) !== key.privateKey) {
      this.#unsaved = key;
      // Even if the disk is full, a reboot must not bring back a key that was replaced because it leaked.
      rmSync(copy.path, { force: true });
      await writeAtomic(copy.path, key.privateKey, { sync: true, mode: 0o600 });
      this.#unsaved = undefined;
    }
    // This may have changed during the write.
    if (!copy.isAllowed()) rmSync(copy.path, { force: true });
  }

  next(): KeyPair | undefined {
    return (this.#next ??= this.#read(FILES.next));
  }

  createNext(): void {
    this.#next = this.#create(FILES.next);
  }

  /** Replaces the current key with the next one, which must exist. */
  promote(): void {
    renameSync(join(this.#dir, FILES.next), join(this.#dir, FILES.current));
    this.#current = this.#next = undefined;
  }

  /** The copy is deleted with the node's identity. */
  remove(): void {
    this.copy = undefined;
    for (const name of Object.values(FILES)) rmSync(join(this.#dir, name), { force: true });
    this.#current = this.#next = undefined;
  }

  #read(name: string): KeyPair | undefined {
    return readKey(join(this.#dir, name));
  }

  #readCopy(): KeyPair | undefined {
    return this.copy?.isAllowed() === true ? readKey(this.copy.path) : undefined;
  }

  #create(name: string, key = newKeyPair()): KeyPair {
    const temporary = join(this.#dir, FILES.temporary);
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    writeFileSync(temporary, key.privateKey, { mode: 0o600 });
    renameSync(temporary, join(this.#dir, name));
    return key;
  }
}

function readKey(path: string): KeyPair | undefined {
  const privateKey = textOf(path);
  return isWireguardKey(privateKey) ? pairOf(privateKey) : undefined;
}

function textOf(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

function pairOf(privateKey: string): KeyPair {
  return { privateKey, publicKey: wireguardPublicKey(privateKey) };
}
