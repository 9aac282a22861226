// Ensures one daemon per state directory and per socket. The lock is released when its holder dies, and a stale socket
// is replaced.

import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { createConnection } from "node:net";
import { dirname, join } from "node:path";
import { preconditionError } from "../../../proto/base/errors.ts";
import { type FileLock, lockFile } from "../../../native/index.ts";

/**
 * Throws FailedPrecondition if a directory belongs to dockerd, as it would with a copy of Docker's daemon.json. Both
 * daemons have `containers`, `volumes` and `netns` directories, and delete entries that they do not know.
 */
export function checkNotDockers({ stateDir, runDir }: { readonly stateDir: string; readonly runDir: string }): void {
  for (const { dir, setting, marks } of [
    { dir: stateDir, setting: '--state-dir ("data-root")', marks: ["engine-id", "network/files/local-kv.db"] },
    { dir: runDir, setting: '--run-dir ("exec-root")', marks: ["libnetwork"] },
  ]) {
    if (marks.some((mark) => existsSync(join(dir, mark))))
      throw preconditionError(`${dir} belongs to Docker; choose another ${setting}`);
  }
}

/** Throws FailedPrecondition naming the daemon that holds the directory. */
export function claimStateDir(stateDir: string): FileLock {
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const lock = lockFile(join(stateDir, "tsswarmd.lock"));
  if ("heldBy" in lock) {
    const holder = lock.heldBy === 0 ? "another tsswarmd" : `another tsswarmd (pid ${lock.heldBy})`;
    throw preconditionError(
      `state directory ${stateDir} is in use by ${holder}; stop it, or choose another --state-dir`,
    );
  }
  return lock;
}

/** Removes a stale socket at the path. Throws FailedPrecondition if another process is listening on it. */
export async function claimSocket(path: string, flag: "--socket" | "--docker-socket"): Promise<void> {
  mkdirSync(dirname(path), { recursive: true, mode: 0o711 });
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  // Bind-mounting a missing socket into a container leaves an empty directory at its path.
  if (found.isDirectory() ? readdirSync(path).length > 0 : found.size > 0)
    throw preconditionError(`${path} is not a socket; remove it, or choose another ${flag}`);
  if (await isListening(path)) {
    throw preconditionError(`another daemon is listening on ${path}; stop it, or choose another ${flag}`);
  }
  rmSync(path, { recursive: true });
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createConnection(path);
    probe.once("connect", () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", () => resolve(false));
  });
}
