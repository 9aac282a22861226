// Checks whether this host can run containers by exercising each kernel feature and cleaning up afterwards. It blocks
// for tens of milliseconds, so it is for commands such as `tsswarm doctor` and not for the daemon.

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { errorText, preconditionError } from "../../proto/base/errors.ts";
import { enforcementAdvice, whyUnenforced } from "../../proto/base/limit-kinds.ts";
import { openCgroups } from "../cgroup/cgroup.ts";
import { missingLimits } from "../cgroup/missing-limits.ts";
import { errnoName, lastErrno, libc } from "../ffi.ts";
import { type KernelCheck, failed, runCheck } from "./check.ts";
import { checkBridgeFilter, checkEgress, checkSocketMatch, checkTables } from "./netfilter.ts";
import {
  checkLink,
  checkMacvlan,
  checkRoutingRules,
  checkSocketAbort,
  checkSocketList,
  checkWireguard,
} from "./network.ts";

/** Runs all checks, in the order in which failures should be fixed. Rejects only if the signal aborts. */
export async function checkKernel(signal: AbortSignal): Promise<readonly KernelCheck[]> {
  if (process.platform !== "linux") return [failed("linux", `tsswarm runs on Linux; this is ${process.platform}`)];
  if (process.getuid?.() !== 0) return [failed("root", "checking and running containers needs root; use sudo")];
  const checks: KernelCheck[] = [runCheck("namespaces", namespaces)];
  checks.push(await cgroups(signal));
  for (const kind of ["bridge", "veth", "vxlan"]) checks.push(runCheck(kind, () => checkLink(kind)));
  checks.push(
    runCheck("nf_tables", checkTables),
    { ...runCheck("egress", checkEgress), optional: true },
    runCheck("seccomp", seccomp),
  );
  checks.push(
    { ...runCheck("macvlan", checkMacvlan), optional: true },
    { ...runCheck("wireguard", checkWireguard), optional: true },
    { ...runCheck("bridge filter", checkBridgeFilter), optional: true },
    runCheck("routing rules", checkRoutingRules),
    runCheck("socket list", checkSocketList),
    { ...runCheck("socket match", checkSocketMatch), optional: true },
    { ...runCheck("socket abort", checkSocketAbort), optional: true },
  );
  return checks;
}

const NAMESPACES: readonly string[] = ["cgroup", "ipc", "mnt", "net", "pid", "uts"];

function namespaces(): string {
  const absent = NAMESPACES.filter((name) => !existsSync(`/proc/self/ns/${name}`));
  if (absent.length > 0)
    throw preconditionError(
      `the kernel does not support ${absent.join(" and ")} namespaces; use one with CONFIG_NAMESPACES and its sub-options`,
    );
  const flags = ["--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--fork"];
  const failure = inOwnNamespaces([...flags, "true"]);
  if (failure !== "")
    throw preconditionError(`cannot create namespaces (${failure}); if this host is a container, make it privileged`);
  return NAMESPACES.join(", ");
}

/** Runs a command with unshare(1). Returns the error text, or "" on success. */
function inOwnNamespaces(args: readonly string[]): string {
  const run = spawnSync("unshare", args, { encoding: "utf8", timeout: 10_000 });
  if (run.error !== undefined) return `cannot run unshare (from util-linux): ${run.error.message}`;
  return run.status === 0 ? "" : run.stderr.trim() || `exited with ${run.status ?? run.signal ?? "unknown status"}`;
}

export const NO_MEMORY_CONTROLLER: string = `memory limits cannot be enforced, because ${whyUnenforced("memory")}; ${enforcementAdvice("memory", "this host")}`;

async function cgroups(signal: AbortSignal): Promise<KernelCheck> {
  const name = "cgroups";
  const path = `/tsswarm-check-${process.pid}`;
  try {
    const driver = openCgroups();
    try {
      driver.create(path, {
        cpu: { quota: 50_000, period: 100_000 },
        memory: { limit: 64 * 2 ** 20 },
        pids: { limit: 16 },
        devices: [{ allow: false }, { allow: true, type: "c", major: 1, minor: 3 }],
      });
    } finally {
      await driver.removeTree(path, signal);
    }
    return missingLimits().includes("memory")
      ? failed(name, NO_MEMORY_CONTROLLER)
      : { name, ok: true, detail: driver.version };
  } catch (error) {
    signal.throwIfAborted();
    return failed(name, errorText(error));
  }
}

const SECCOMP: Readonly<Record<string, number>> = { x64: 317, arm64: 277 };
const SECCOMP_GET_ACTION_AVAIL = 2;
const ACTIONS: readonly number[] = [0x80000000, 0x00050000];

function seccomp(): string {
  const number = SECCOMP[process.arch];
  if (number === undefined) throw preconditionError(`seccomp is not supported on ${process.arch}`);
  const syscall = libc<(number: number, operation: number, flags: number, data: Uint8Array) => number>(
    "long syscall(long number, long operation, long flags, void *data)",
  );
  for (const action of ACTIONS) {
    const data = Buffer.alloc(4);
    data.writeUInt32LE(action);
    if (syscall(number, SECCOMP_GET_ACTION_AVAIL, 0, data) < 0)
      throw preconditionError(
        `the kernel does not support seccomp filters (${errnoName(lastErrno())}); use one with CONFIG_SECCOMP_FILTER`,
      );
  }
  return "system call filtering is supported";
}
