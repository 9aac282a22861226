// Starts a lab's daemons in their namespaces, finds their processes, and kills them to simulate a crash or power
// failure.

import { spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, readdirSync, readlinkSync, statSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SwarmError, hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { NetworkWorker, VolumeTool, openCgroups, stopWireguardGo, wireguardGoDir } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { readProcessFile, signalProcess } from "../../proto/base/process.ts";
import { CONFIG_FILE_VARIABLE, DOCKERD_SOCKET_VARIABLE } from "../config-file.ts";
import { LAB_NETWORK, type Lab, type LabNode, labNodePaths } from "./lab.ts";

const WAIT_STEP_MS = 20;
const GONE_WITHIN_MS = 10_000;
const UNMOUNT_MS_MAX = 10_000;

/** The directory of the launcher scripts, whether this code runs from source or from the bundle. */
export const BIN_DIR: string = fileURLToPath(
  new URL(import.meta.url.endsWith(".ts") ? "../bin" : "../deploy/bin", import.meta.url),
);

/** Starts the node's daemon detached, with its output in the node's log file. */
export async function startDaemon(
  lab: Lab,
  node: LabNode,
  launcher: readonly string[] = [`${BIN_DIR}/tsswarmd`],
): Promise<void> {
  const paths = labNodePaths(lab.name, node.name);
  if (daemonPid(lab, node.name) !== undefined) throw preconditionError(`the daemon on ${node.name} is already running`);
  await mkdir(paths.stateDir, { recursive: true, mode: 0o700 });
  await mkdir(paths.runDir, { recursive: true, mode: 0o700 });
  const log = openSync(paths.log, "a");
  try {
    const daemon = [
      ...launcher,
      ...["--state-dir", paths.stateDir],
      ...["--run-dir", paths.runDir],
      ...["--socket", paths.socket],
      ...["--plugin-dir", `${paths.runDir}/plugins`],
      ...["--cgroup-parent", paths.cgroupParent],
      ...(lab.topology === undefined ? ["--advertise-addr", node.address] : []),
      ...["--insecure-registry", LAB_NETWORK],
      ...(lab.metrics === true ? ["--metrics-addr", "0.0.0.0"] : []),
      ...(lab.cdiSpecDir === undefined ? [] : ["--cdi-spec-dir", lab.cdiSpecDir]),
      ...(lab.genericResources?.[node.name] ?? []).flatMap((text) => ["--node-generic-resource", text]),
      ...(lab.daemonFlags?.[node.name] ?? []),
    ];
    // Each command in the chain execs the next, so the child's PID is the daemon's.
    const named = ["unshare", "--uts", "--", "sh", "-c", 'hostname "$0" && exec "$@"', node.name, ...daemon];
    const child = spawn("nsenter", [`--net=/run/netns/${paths.netns}`, "--", ...named], {
      detached: true,
      stdio: ["ignore", log, log],
      cwd: "/",
      // The host's daemon.json and dockerd are not meant for lab nodes.
      env: { ...process.env, [CONFIG_FILE_VARIABLE]: "", [DOCKERD_SOCKET_VARIABLE]: `${paths.runDir}/dockerd.sock` },
    });
    child.unref();
    if (child.pid === undefined)
      throw new SwarmError("Internal", `cannot start the daemon on ${node.name}: failed to run nsenter`);
    await writeFile(paths.pidFile, `${child.pid}\n`);
  } finally {
    closeSync(log);
  }
}

/** Returns the PID of the node's daemon, if it is running. */
export function daemonPid(lab: Lab, node: string): number | undefined {
  const { pidFile, stateDir } = labNodePaths(lab.name, node);
  if (!existsSync(pidFile)) return undefined;
  const pid = Number(readFileSync(pidFile, "utf8"));
  // The PID may have been reused. The daemon has its state directory in its command line.
  return readProcessFile(pid, "cmdline").includes(stateDir) ? pid : undefined;
}

/** Sends SIGKILL to the daemon only. Throws FailedPrecondition if it is not running. */
export async function killDaemon(lab: Lab, node: string): Promise<void> {
  const pid = daemonPid(lab, node);
  if (pid === undefined) throw preconditionError(`the daemon on ${node} is not running`);
  process.kill(pid, "SIGKILL");
  await untilGone(() => [pid].filter(isRunning), node);
}

/** Kills the daemon, shims and containers, as a power failure would. */
export async function powerOff(lab: Lab, node: string): Promise<void> {
  const { netns, cgroupParent, runDir, stateDir } = labNodePaths(lab.name, node);
  const inode = namespaceInode(`/run/netns/${netns}`);
  const killed = new Set<number>();
  await untilGone(() => {
    for (const pid of inode === undefined ? [] : processesIn(inode)) {
      signalProcess(pid, "SIGKILL");
      killed.add(pid);
    }
    const own = [...killed].filter(isRunning);
    // Containers have their own network namespaces, so they are found by cgroup.
    const group = openCgroups().find(cgroupParent);
    group?.kill();
    return [...own, ...(group?.procs() ?? []).filter((pid) => isRunning(pid))];
  }, node);
  // Its socket is outside the run directory.
  await stopWireguardGo(wireguardGoDir(runDir), systemClock, AbortSignal.timeout(GONE_WITHIN_MS));
  await unpinNamespaces(runDir);
  await unmountAll(runDir);
  await unmountAll(join(stateDir, "volumes"));
  // A real host has these keys in memory.
  await rm(join(runDir, "tunnel"), { recursive: true, force: true });
}

/** Kills every process in a router's network namespace. */
export async function killProcessesIn(netns: string): Promise<void> {
  const inode = namespaceInode(`/run/netns/${netns}`);
  if (inode === undefined) return;
  await untilGone(() => {
    const pids = processesIn(inode);
    for (const pid of pids) signalProcess(pid, "SIGKILL");
    return pids;
  }, netns);
}

/**
 * Releases the network namespaces that the daemon pinned under a directory, which would otherwise survive the power
 * failure.
 */
async function unpinNamespaces(dir: string): Promise<void> {
  const pins = mountPoints(dir, " - nsfs ");
  if (pins.length === 0) return;
  const worker = new NetworkWorker();
  try {
    for (const path of pins) await worker.act({ kind: "unpin", path });
  } finally {
    await worker.stop();
  }
}

/**
 * Unmounts everything under a directory, as a power failure would. This also keeps `lab down` from deleting the data
 * behind mounted volumes.
 */
export async function unmountAll(dir: string): Promise<void> {
  const tool = new VolumeTool({ clock: systemClock });
  for (const path of mountPoints(dir, "")) await tool.unmount(path, AbortSignal.timeout(UNMOUNT_MS_MAX));
}

/** Returns the mount points under a directory whose mountinfo line contains `mark`. */
function mountPoints(dir: string, mark: string): readonly string[] {
  return readFileSync("/proc/self/mountinfo", "utf8")
    .split("\n")
    .filter((line) => line.includes(mark))
    .map((line) => line.split(" ")[4] ?? "")
    .filter((path) => path.startsWith(`${dir}/`));
}

export async function removePidFile(lab: Lab, node: string): Promise<void> {
  await rm(labNodePaths(lab.name, node).pidFile, { force: true });
}

async function untilGone(left: () => readonly number[], node: string): Promise<void> {
  const deadline = Date.now() + GONE_WITHIN_MS;
  let pids = left();
  while (pids.length > 0) {
    if (Date.now() > deadline)
      throw new SwarmError(
        "DeadlineExceeded",
        `processes ${pids.join(", ")} on ${node} did not exit within ${GONE_WITHIN_MS / 1000} s of SIGKILL`,
      );
    await new Promise((resolve) => setTimeout(resolve, WAIT_STEP_MS));
    pids = left();
  }
}

function namespaceInode(path: string): string | undefined {
  if (!existsSync(path)) return undefined;
  // A namespace is identified by its inode, which /proc shows as net:[inode].
  return String(statSync(path).ino);
}

function processesIn(inode: string): readonly number[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .filter((pid) => linkOf(`/proc/${pid}/ns/net`) === `net:[${inode}]`)
    .map(Number)
    .filter(isRunning);
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch (error) {
    if (hasErrno(error, "ENOENT", "ESRCH", "EACCES")) return "";
    throw error;
  }
}

/**
 * Zombies do not count as running. All threads are checked, because after the main thread exits, others may still be
 * blocked on disk I/O and hold the process's files and locks.
 */
function isRunning(pid: number): boolean {
  return threadsOf(pid).some((thread) => /^State:\s+[^ZX\s]/m.test(readProcessFile(pid, `task/${thread}/status`)));
}

function threadsOf(pid: number): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`);
  } catch (error) {
    if (hasErrno(error, "ENOENT", "ESRCH")) return [];
    throw error;
  }
}
