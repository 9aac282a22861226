// Stores this node's WireGuard private keys. They are in the run directory, so that a stolen disk has none and a reboot
// replaces them. Each step of a key change is one atomic file operation.

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateWireguardKey, isWireguardKey, wireguardPublicKey } from "../../../native/index.ts";

const FILES = { current: "key", next: "next-key", temporary: "key.tmp" } as const;

export interface KeyPair {
  readonly privateKey: string;
  readonly publicKey: string;
}

/** The calls are synchronous, because the files are tiny and in memory. */
export class TunnelKeys {
  readonly #dir: string;
  #current: KeyPair | undefined;
  #next: KeyPair | undefined;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Creates the key on first use. */
  current(): KeyPair {
    return (this.#current ??= this.#read(FILES.current) ?? this.#create(FILES.current));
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

  remove(): void {
    for (const name of Object.values(FILES)) rmSync(join(this.#dir, name), { force: true });
    this.#current = this.#next = undefined;
  }

  #read(name: string): KeyPair | undefined {
    const path = join(this.#dir, name);
    const privateKey = existsSync(path) ? readFileSync(path, "utf8") : "";
    return isWireguardKey(privateKey) ? { privateKey, publicKey: wireguardPublicKey(privateKey) } : undefined;
  }

  #create(name: string): KeyPair {
    const privateKey = generateWireguardKey();
    const temporary = join(this.#dir, FILES.temporary);
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    writeFileSync(temporary, privateKey, { mode: 0o600 });
    renameSync(temporary, join(this.#dir, name));
    return { privateKey, publicKey: wireguardPublicKey(privateKey) };
  }
}
