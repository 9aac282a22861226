// This node's side of autolock: the lock file in `<state>/node/`, the encryption of the node's key, and unlocking with
// a systemd credential. Only managers have a lock file. manager/features/autolock/ changes its key.

import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { KeyWrapper, ProtectionPaths } from "../../../agent/index.ts";
import { diskErrorCode } from "../../../proto/base/disk.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { type SwarmError, errorText, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import type { Random } from "../../../proto/base/random.ts";
import { because } from "../../../proto/base/reason.ts";
import { DiskLock, type LockFile } from "../../../proto/model/autolock/disk-lock.ts";

const CREDENTIAL = "tsswarm-unlock-key";

/** The text is Docker's. */
export function lockedError(): SwarmError {
  return preconditionError(
    'Swarm is encrypted and needs to be unlocked before it can be used. Please use "tsswarm swarm unlock" to unlock it.',
    because("node-locked"),
  );
}

export class NodeLock implements KeyWrapper {
  readonly disk: DiskLock;
  readonly #stateDir: string;
  readonly #turns = new KeyedLock();
  /** Whether the last key that was stored is a manager's. */
  #hasManagerKey = false;

  constructor(stateDir: string, random: Random) {
    this.#stateDir = stateDir;
    this.disk = new DiskLock(lockFile(stateDir), random);
  }

  /** Where the WireGuard key outlasts a reboot. It would let a locked disk's thief into the encrypted networks. */
  get tunnelKeyCopy(): { readonly path: string; readonly isAllowed: () => boolean } {
    return { path: tunnelKeyPath(this.#stateDir), isAllowed: () => !existsSync(lockFile(this.#stateDir).path) };
  }

  /** Where the protection of routes outlasts a leave. Password hashes are secrets, so a locked disk has none. */
  get protectionPaths(): ProtectionPaths {
    const withHashes = hashesPath(this.#stateDir);
    const withoutHashes = join(dirname(withHashes), "protection");
    return { withHashes, withoutHashes, allowsHashes: this.tunnelKeyCopy.isAllowed };
  }

  wrap(keyPem: string, { role, unlockKey }: Parameters<KeyWrapper["wrap"]>[1]): Promise<string> {
    return this.#turns.run("", async () => {
      this.#hasManagerKey = role === "manager";
      if (role === "worker") return keyPem;
      // A node that has a manager's state must rewrap that too, which its manager does.
      if (!existsSync(join(this.#stateDir, "manager"))) await this.disk.create(unlockKey);
      return this.disk.wrap(keyPem);
    });
  }

  unwrap(stored: string): string {
    const keyPem = this.disk.unwrap(stored, "the node's key");
    if (keyPem === undefined) throw new Error("the encrypted key is corrupt");
    return keyPem;
  }

  /** Removes the lock of a former manager, unless it was just promoted again. Its manager state must be gone. */
  release(): Promise<void> {
    return this.#turns.run("", async () => {
      if (this.disk.exists && !this.#hasManagerKey) await this.disk.remove();
    });
  }

  /** Whether a restarted daemon would wait for the unlock key. */
  async needsUnlock(environment: NodeJS.ProcessEnv): Promise<boolean> {
    return this.disk.exists && !this.disk.isAt((await readCredential(environment).catch(() => ""))?.trim() ?? "");
  }

  /** Tries the systemd credential, if there is one. Returns why it failed, or an empty string. */
  async unlockWithCredential(environment: NodeJS.ProcessEnv): Promise<string> {
    try {
      const key = await readCredential(environment);
      if (key !== undefined) this.disk.unlock(key);
      return "";
    } catch (error) {
      if (!isSwarmError(error) && diskErrorCode(error) === "") throw error;
      const advice = isSwarmError(error, "PermissionDenied") ? "it is wrong, or the key was rotated" : errorText(error);
      return `the systemd credential ${CREDENTIAL} does not unlock this node: ${advice}`;
    }
  }
}

async function readCredential(environment: NodeJS.ProcessEnv): Promise<string | undefined> {
  const dir = environment["CREDENTIALS_DIRECTORY"] ?? "";
  return dir === "" ? undefined : readTextIfExists(join(dir, CREDENTIAL));
}

function tunnelKeyPath(stateDir: string): string {
  return join(stateDir, "node", "tunnel-key");
}

function hashesPath(stateDir: string): string {
  return join(stateDir, "network", "protection-with-hashes");
}

function lockFile(stateDir: string): LockFile {
  const path = join(stateDir, "node", "autolock");
  return {
    path,
    read: () => readTextIfExists(path),
    write: async (text) => {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await writeAtomic(path, text, { sync: true, exclusive: true });
      for (const secret of [tunnelKeyPath(stateDir), hashesPath(stateDir)]) await rm(secret, { force: true });
    },
    remove: async () => {
      await rm(`${path}.tmp`, { force: true });
      await rm(path, { force: true });
      await syncDirectory(dirname(path));
    },
    sync: async () => {
      if (existsSync(dirname(path))) await syncDirectory(dirname(path));
    },
  };
}
