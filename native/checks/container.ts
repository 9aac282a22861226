// Starts a real container, which finds whatever the kernel, a sandbox or the state directory denies to the shim. Its
// only file is a copy of tsswarm-init.

import { existsSync, readFileSync } from "node:fs";
import { copyFile, mkdir, rm } from "node:fs/promises";
import { release } from "node:os";
import { dirname, join } from "node:path";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { errorText, firstError, hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { defaultInitPath } from "../binaries.ts";
import { runCommand } from "../container/run-command.ts";
import { openContainerRuntime } from "../container/runtime.ts";
import { NetworkWorker } from "../network/network.ts";
import { dumpLinks } from "../network/rtnetlink.ts";
import { type StorageDriver, removeStored } from "../storage/driver.ts";
import type { Container } from "../types.ts";
import { type KernelCheck, failed } from "./check.ts";
import { testSpec } from "./container-spec.ts";

interface Probe {
  /** A directory on the file system of the state directory. It is created and removed. */
  readonly dir: string;
  readonly storage: StorageDriver;
  readonly clock: Clock;
}

const UID_MAP = "/proc/self/uid_map";
const TIMEOUT_MS = 45_000;
/** Not below `dir`, because socket paths must be short. */
const RUN_DIR = `/run/tsswarm-check-${process.pid}`;

/** Returns no check unless the user is root. Rejects only if the signal aborts. */
export async function checkContainer(probe: Probe, signal: AbortSignal): Promise<readonly KernelCheck[]> {
  if (process.getuid?.() !== 0) return [];
  const deadline = { clock: probe.clock, ms: TIMEOUT_MS, what: "the test container", parent: signal };
  try {
    const volume = await withDeadline(deadline, (bounded) => runContainer(probe, bounded));
    return [{ name: "container", ok: true, detail: "a test container started and ran a command" }, volume];
  } catch (error) {
    signal.throwIfAborted();
    const why = `cannot run a test container (${errorText(error)})`;
    return [failed("container", `${why}; ${remedy(firstError(error))}`)];
  }
}

/** Returns the check of its volume. */
async function runContainer({ clock, dir, storage }: Probe, signal: AbortSignal): Promise<KernelCheck> {
  const layer = join(dir, "layer");
  await using undo = new AsyncDisposableStack();
  await mkdir(dir, { mode: 0o700 });
  undo.defer(() => removeStored(storage, dir));
  undo.defer(() => rm(RUN_DIR, { recursive: true, force: true }));
  await mkdir(layer);
  await copyFile(defaultInitPath(), join(layer, "init"));
  const log = { path: join(dir, "log"), maxBytes: 65_536, maxFiles: 1 };
  const spec = testSpec({ dir, volume: layer });
  const options = { id: String(process.pid).padStart(64, "0"), dir, runDir: RUN_DIR, spec, layers: [layer], log };
  const container = await openContainerRuntime({ clock, storage }).create(options, signal);
  undo.defer(() => container.remove(AbortSignal.timeout(TIMEOUT_MS)));
  const network = new NetworkWorker();
  undo.defer(() => network.stop());
  await network.run([{ protocol: "route", pid: container.pid, messages: [dumpLinks()] }]);
  await container.start(signal);
  await exec(container, "/init", signal);
  const check = { name: "volume exec", optional: true } as const;
  try {
    await exec(container, "/volume/init", signal);
    return { ...check, ok: true, detail: "programs in volumes can run" };
  } catch (error) {
    signal.throwIfAborted();
    const detail = `programs in volumes cannot run (${errorText(error)}); mount ${dirname(dir)} without noexec`;
    return { ...check, ok: false, detail };
  }
}

async function exec(container: Container, path: string, signal: AbortSignal): Promise<void> {
  const code = await runCommand(container, { args: [path, "--sleep", "0"], onOutput: () => undefined }, signal);
  if (code !== 0) throw preconditionError(`a command exited with ${code}`);
}

function remedy(error: unknown): string {
  if (isDiskFull(error) || hasErrno(error, "EROFS")) return "use a writable state directory with free space";
  if (release().localeCompare("5.12", "en", { numeric: true }) < 0)
    return `Linux ${release()} is too old; use 5.16 or later`;
  // Only the host's user namespace maps every ID.
  if (existsSync(UID_MAP) && !readFileSync(UID_MAP, "utf8").includes("4294967295"))
    return "this host is an unprivileged container; use a virtual machine or a privileged container";
  return "fix the other failed checks first, and if this host is a container, make it privileged and allow nesting";
}
