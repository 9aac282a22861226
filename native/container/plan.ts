// Compiles an OCI runtime spec to a plan, the list of steps that the shim executes. The shim makes no decisions itself.

import { invalid } from "../../proto/base/errors.ts";
import type { StorageDriver } from "../storage/driver.ts";
import { capabilityBit } from "./capabilities.ts";
import type { Cgroup } from "../cgroup/types.ts";
import { jsonFields } from "./log-attrs.ts";
import { type Bundle, addHooks } from "./hooks.ts";
import { addMounts, addWritableRoot, rootPropagation } from "./plan-mounts.ts";
import { PlanWriter } from "./plan-records.ts";
import { addUserNamespace, idMapOf, withHostIds } from "./plan-userns.ts";
import { redactedTexts, shortestTexts } from "./redacted-texts.ts";
import type { NamespaceType, RuntimeSpec, SpecMount, SpecProcess } from "./runtime-spec.ts";
import type { ExecOptions, LogOptions } from "../types.ts";

/** If this spec annotation is "true", stdin stays open for attach. */
export const STDIN_ANNOTATION = "tsswarm.stdin";

export interface PlanOptions extends Bundle {
  readonly spec: RuntimeSpec;
  readonly secretEnv?: readonly string[] | undefined;
  readonly privateValues?: readonly string[] | undefined;
  readonly title?: string | undefined;
  /** Topmost first. If empty, `spec.root.path` is used directly as the root. */
  readonly layers: readonly string[];
  /** The container's directory. */
  readonly dir: string;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  readonly log: LogOptions;
  /** The number of the next log line. Defaults to 1. */
  readonly firstLine?: number;
  readonly isDurable?: boolean;
  readonly exitPath: string;
  readonly socketPath: string;
  readonly cgroup: Pick<Cgroup, "joinPaths" | "v2Dir" | "oom">;
  /** An array of struct sock_filter, or undefined for no seccomp filter. */
  readonly filter: Uint8Array | undefined;
}

/** Throws InvalidArgument if the spec uses a feature that the shim does not support. */
export function compilePlan(options: PlanOptions): Buffer {
  const plan = new PlanWriter();
  addShimSettings(plan, options);
  const map = idMapOf(options.spec);
  const joined = options.spec.linux.namespaces.find(({ type }) => type === "user")?.path;
  if (map !== undefined) addUserNamespace(plan, map, joined);
  addRoot(plan, map === undefined ? options : { ...options, spec: withHostIds(options.spec, map) });
  const { process } = options.spec;
  if (process.terminal === true) {
    plan.add("TTY", process.consoleSize?.height ?? 24, process.consoleSize?.width ?? 80);
  } else if (options.spec.annotations?.[STDIN_ANNOTATION] === "true") {
    plan.add("STDIN");
  }
  addProcess(plan, process, options.filter);
  addSecretEnv(plan, options);
  return plan.finish();
}

/** An exec plan contains only the settings that differ from the container's main process. */
export function compileExecPlan(options: ExecOptions, cgroupDir?: string): Buffer {
  const plan = new PlanWriter();
  if (options.tty) plan.add("TTY", options.size?.rows ?? 24, options.size?.columns ?? 80);
  if (options.stdin) plan.add("STDIN");
  if (cgroupDir !== undefined) plan.add("CGROUP_DIR", cgroupDir);
  if (options.outlivesSession === true) plan.add("OUTLIVE");
  if (options.ignoresChildren === true) plan.add("NO_WAIT");
  if (options.isRedacted === true) plan.add("REDACT");
  if (options.privileged === true) plan.add("CAPABILITIES", UNLIMITED, UNLIMITED, UNLIMITED, 0, 0);
  if (options.user !== "") plan.add("USER", options.user);
  if (options.cwd !== "") plan.add("CWD", options.cwd);
  for (const pair of options.env) plan.add("ENV", pair);
  for (const arg of options.args) plan.add("ARG", arg);
  return plan.finish();
}

/** CLONE_NEW* from linux/sched.h. */
const CLONE: Readonly<Record<Exclude<NamespaceType, "user">, number>> = {
  mount: 0x00020000,
  cgroup: 0x02000000,
  uts: 0x04000000,
  ipc: 0x08000000,
  pid: 0x20000000,
  network: 0x40000000,
};

const S_IFREG = 0o100000;

function addShimSettings(plan: PlanWriter, options: PlanOptions): void {
  const { namespaces } = options.spec.linux;
  let flags = 0;
  for (const { type, path } of namespaces) {
    if (type === "user") continue;
    if (path === undefined || path === "") flags |= CLONE[type];
    else if (type === "mount") {
      throw invalid(`a container cannot join the ${type} namespace ${path}`);
    } else plan.add("NAMESPACE_PATH", CLONE[type], path);
  }
  if ((flags & CLONE.mount) === 0) throw invalid("a container requires its own mount namespace");
  plan.add("NAMESPACES", flags);
  const { cgroup, log } = options;
  if (cgroup.v2Dir !== undefined) plan.add("CGROUP_DIR", cgroup.v2Dir);
  for (const path of cgroup.joinPaths) plan.add("CGROUP_PROCS", path);
  if (cgroup.oom?.kind === "v1") plan.add("OOM_V1", cgroup.oom.controlPath, cgroup.oom.eventControlPath);
  if (cgroup.oom?.kind === "v2") plan.add("OOM_V2", cgroup.oom.eventsPath);
  plan.add("LOG", log.path, log.maxBytes, log.maxFiles, options.firstLine ?? 1, ...jsonFields(log));
  if (options.isDurable === true) plan.add("DURABLE");
  plan.add("EXIT_FILE", options.exitPath);
  plan.add("SOCKET", options.socketPath);
}

function addRoot(plan: PlanWriter, { spec, layers, dir, storage, id, bundleDir }: PlanOptions): void {
  const { linux } = spec;
  const own = (wanted: NamespaceType): boolean =>
    linux.namespaces.some(({ type, path }) => type === wanted && (path === undefined || path === ""));
  if (spec.hostname !== undefined && spec.hostname !== "" && own("uts")) plan.add("HOSTNAME", spec.hostname);
  if (spec.domainname !== undefined && own("uts")) plan.add("DOMAINNAME", spec.domainname);
  if (own("network")) plan.add("LOOPBACK");
  if (layers.length === 0) plan.add("BIND_ROOT", spec.root.path);
  else addWritableRoot(plan, { dir, layers, mountPoint: spec.root.path }, storage);
  if (layers.length > 0) addMarkerFiles(plan, spec.mounts);
  addMounts(plan, spec.mounts, linux.devices ?? [], storage);
  addHooks(plan, spec, { id, bundleDir });
  plan.add("DIRECTORY", workingDirectory(spec.process));
  for (const [name, value] of Object.entries(linux.sysctl ?? {})) addSysctl(plan, name, value);
  for (const path of linux.maskedPaths ?? []) plan.add("MASK", path);
  for (const path of linux.readonlyPaths ?? []) plan.add("READ_ONLY", path);
  if (spec.root.readonly === true) plan.add("ROOT_READ_ONLY");
  if (linux.rootfsPropagation !== undefined && linux.rootfsPropagation !== "") {
    plan.add("ROOT_PROPAGATION", rootPropagation(linux.rootfsPropagation));
  }
}

/** Creates /etc/mtab and Docker's /.dockerenv marker in the root file system, before any mounts. */
function addMarkerFiles(plan: PlanWriter, mounts: readonly SpecMount[]): void {
  const isCovered = (path: string): boolean => mounts.some((mount) => mount.destination === path);
  // The shim keeps an existing file from the image.
  if (!isCovered("/etc/mtab")) plan.add("SYMLINK", "/proc/mounts", "/etc/mtab");
  if (!isCovered("/.dockerenv")) plan.add("DEVICE", "/.dockerenv", S_IFREG | 0o755, 0, 0, 0, 0);
}

/** `name` is like "net.ipv4.ip_forward", or uses slashes if a part has dots ("net/ipv4/conf/eth0.100/forwarding"). */
function addSysctl(plan: PlanWriter, name: string, value: string): void {
  const path = name.includes("/") ? name : name.replaceAll(".", "/");
  if (!/^[a-z0-9]+(?:\/[\w.*-]+)+$/i.test(path) || path.split("/").includes("..")) {
    throw invalid(`invalid sysctl name "${name}"`);
  }
  plan.add("SYSCTL", path, value);
}

function workingDirectory(process: SpecProcess): string {
  return process.cwd === "" ? "/" : process.cwd;
}

/** RLIMIT_* from asm-generic/resource.h. */
const RLIMITS: readonly string[] = [
  "CPU",
  "FSIZE",
  "DATA",
  "STACK",
  "CORE",
  "RSS",
  "NPROC",
  "NOFILE",
  "MEMLOCK",
  "AS",
  "LOCKS",
  "SIGPENDING",
  "MSGQUEUE",
  "NICE",
  "RTPRIO",
  "RTTIME",
];

const UNLIMITED = 0xffff_ffff_ffff_ffffn;

function addProcess(plan: PlanWriter, process: SpecProcess, filter: Uint8Array | undefined): void {
  for (const { type, soft, hard } of process.rlimits ?? []) {
    const number = RLIMITS.indexOf(type.replace(/^RLIMIT_/, ""));
    if (number < 0) throw invalid(`unknown resource limit "${type}"`);
    plan.add("RLIMIT", number, limit(soft), limit(hard));
  }
  plan.add("OOM_SCORE", process.oomScoreAdj ?? 0);
  plan.add("UMASK", process.user.umask ?? 0o022);
  const sets = process.capabilities;
  if (sets !== undefined) {
    const { bounding, effective, permitted, inheritable = [], ambient = [] } = sets;
    plan.add("CAPABILITIES", ...[bounding, effective, permitted, inheritable, ambient].map(capabilityBits));
  }
  const user = process.user.username ?? `${process.user.uid}:${process.user.gid}`;
  plan.add("USER", user, ...(process.user.additionalGids ?? []));
  if (process.noNewPrivileges === true) plan.add("NO_NEW_PRIVILEGES");
  if (process.apparmorProfile !== undefined) plan.add("APPARMOR", process.apparmorProfile);
  if (filter !== undefined) plan.bytes("SECCOMP", filter);
  plan.add("CWD", workingDirectory(process));
  for (const pair of process.env) plan.add("ENV", pair);
  for (const arg of process.args) plan.add("ARG", arg);
}

function addSecretEnv(
  plan: PlanWriter,
  { privateValues = [], secretEnv: pairs = [], title = "" }: Pick<PlanOptions, "privateValues" | "secretEnv" | "title">,
): void {
  // The error of `add` would quote the value.
  if (pairs.some((pair) => pair.includes("\0"))) throw invalid("a secret variable contains a NUL byte");
  for (const pair of pairs) plan.add("ENV", pair);
  const redact = (op: "REDACT" | "REDACT_EXEC", values: readonly string[]): void => {
    const texts = redactedTexts(values, title);
    if (texts.length > 0) plan.bytes(op, Buffer.from(`${texts.join("\0")}\0`));
  };
  redact("REDACT", pairs);
  redact("REDACT_EXEC", [...pairs, ...shortestTexts(privateValues)]);
}

function limit(value: number): bigint {
  return value < 0 || value > Number.MAX_SAFE_INTEGER ? UNLIMITED : BigInt(Math.floor(value));
}

function capabilityBits(names: readonly string[]): bigint {
  return names.reduce((bits, name) => bits | (1n << BigInt(capabilityBit(name))), 0n);
}
