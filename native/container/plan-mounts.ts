// Converts OCI mounts to plan records, splitting their options into mount attributes, propagation and file system data.
// Also adds the default devices and symlinks in /dev and the cgroup mounts.

import { readFileSync } from "node:fs";

import { invalid } from "../../proto/base/errors.ts";
import { type StorageDriver, writableTree } from "../storage/driver.ts";
import type { WritableLayer } from "../storage/writable.ts";
import type { PlanWriter } from "./plan-records.ts";
import type { SpecDevice, SpecMount } from "./runtime-spec.ts";
import { overlayDirs } from "./overlay-dirs.ts";

/** MOUNT_ATTR_* from linux/mount.h. Options that select the default map to 0. */
const ATTRIBUTES: Readonly<Record<string, number>> = {
  ro: 0x1,
  rro: 0x1,
  // Our extension, for a recursive bind whose submounts stay writable.
  "top-ro": 0x1,
  // Our extension, for a recursive bind that gets the host's later mounts as read-only too.
  "follow-ro": 0x1,
  nosuid: 0x2,
  nodev: 0x4,
  noexec: 0x8,
  noatime: 0x10,
  strictatime: 0x20,
  nodiratime: 0x80,
  idmap: 0x100000,
  rw: 0,
  suid: 0,
  dev: 0,
  exec: 0,
  atime: 0,
  diratime: 0,
  relatime: 0,
  async: 0,
  defaults: 0,
};

const MS_UNBINDABLE = 1 << 17;
const MS_PRIVATE = 1 << 18;
const MS_SLAVE = 1 << 19;
const MS_SHARED = 1 << 20;
const MS_REC = 1 << 14;

/** The propagation flag for each option. The shim applies it recursively. */
const PROPAGATION: Readonly<Record<string, number>> = {
  private: MS_PRIVATE,
  rprivate: MS_PRIVATE,
  slave: MS_SLAVE,
  rslave: MS_SLAVE,
  shared: MS_SHARED,
  rshared: MS_SHARED,
  unbindable: MS_UNBINDABLE,
  runbindable: MS_UNBINDABLE,
};

/** The bind option that mounts only a path inside the source. */
const SUBPATH = "subpath=";

interface MountOptions {
  readonly attributes: number;
  readonly propagation: number;
  readonly bind: boolean;
  readonly recursive: boolean;
  /** File system options, such as "size=64m". */
  readonly data: readonly string[];
}

function parseOptions(mount: SpecMount): MountOptions {
  let attributes = 0;
  let propagation = 0;
  let bind = mount.type === "bind";
  let recursive = false;
  const data: string[] = [];
  for (const option of mount.options ?? []) {
    const attribute = ATTRIBUTES[option];
    const wanted = PROPAGATION[option];
    if (attribute !== undefined) attributes |= attribute;
    else if (wanted !== undefined) propagation = wanted;
    else if (option === "bind" || option === "rbind") {
      bind = true;
      recursive ||= option === "rbind";
    } else data.push(option);
  }
  return { attributes, propagation, bind, recursive, data };
}

/** Converts OCI's rootfsPropagation to the value of PLAN_ROOT_PROPAGATION. */
export function rootPropagation(name: string): number {
  const flag = PROPAGATION[name];
  if (flag === undefined) throw invalid(`unknown mount propagation "${name}"`);
  return flag | (name.startsWith("r") ? MS_REC : 0);
}

/** Mounts the container's writable layer in `dir` as its root. */
export function addWritableRoot(
  plan: PlanWriter,
  { dir, layers, mountPoint }: Omit<WritableLayer, "isDurable">,
  storage?: StorageDriver,
): void {
  const { upperDir, workDir } = overlayDirs(dir);
  if (storage?.trees === undefined) plan.add("OVERLAY", mountPoint, upperDir, workDir, ...layers);
  else plan.add("TREE", mountPoint, writableTree(dir)).add("BIND_ROOT", mountPoint);
}

/** Adds the mounts in order, and populates /dev if it is a new tmpfs. */
export function addMounts(
  plan: PlanWriter,
  mounts: readonly SpecMount[],
  devices: readonly SpecDevice[],
  storage?: StorageDriver,
): void {
  let dev = false;
  for (const mount of mounts) {
    if (!mount.destination.startsWith("/")) {
      throw invalid(`mount destination "${mount.destination}" is not an absolute path`);
    }
    const options = parseOptions(mount);
    if (mount.type === "borrowed") plan.add("BORROW", mount.source ?? "", mount.destination);
    else if (options.bind) addBind(plan, mount, options, storage);
    else if (mount.type === "cgroup" || mount.type === "cgroup2") addCgroups(plan, mount, options);
    else addFilesystem(plan, mount, options);
    if (mount.destination === "/dev" && mount.type === "tmpfs") {
      addDevices(plan, [...standardDevices(devices), ...devices]);
      addLinks(plan);
      dev = true;
    }
  }
  if (!dev) addDevices(plan, devices);
}

function addBind(plan: PlanWriter, mount: SpecMount, options: MountOptions, storage?: StorageDriver): void {
  if (mount.source === undefined || !mount.source.startsWith("/")) {
    throw invalid(`the bind mount on ${mount.destination} needs a source with an absolute path`);
  }
  const unknown = options.data.filter((option) => !option.startsWith(SUBPATH));
  if (unknown.length > 0) {
    throw invalid(`the bind mount on ${mount.destination} has unknown options: ${unknown.join(", ")}`);
  }
  // See bind_scope in native/shim/mounts.h.
  const has = (option: string): boolean => mount.options?.includes(option) === true;
  const scope = !options.recursive ? 0 : has("top-ro") ? 2 : has("follow-ro") ? 3 : 1;
  const below = options.data.map((option) => option.slice(SUBPATH.length));
  const fields = [mount.source, mount.destination, options.attributes, scope, options.propagation];
  const tree = mount.writableDir === undefined ? mount.layers?.[0] : writableTree(mount.writableDir);
  if (mount.layers === undefined) plan.add("BIND", ...fields, ...below);
  else if (storage?.trees !== undefined && tree !== undefined)
    plan.add("TREE", mount.source, tree).add("BIND", ...fields, below[0] ?? "", "image");
  else if (mount.writableDir === undefined) plan.add("IMAGE", ...fields, below[0] ?? "", ...mount.layers);
  else {
    const { upperDir, workDir } = overlayDirs(mount.writableDir);
    plan.add("SOURCE_OVERLAY", mount.source, upperDir, workDir, ...mount.layers).add("BIND", ...fields, ...below);
  }
}

function addFilesystem(plan: PlanWriter, mount: SpecMount, options: MountOptions): void {
  const type = mount.type ?? "none";
  plan.add("MOUNT", type, mount.source ?? type, mount.destination, options.attributes, ...options.data);
}

/** Mounts the same hierarchies as the host, as seen from the container's cgroup namespace. */
function addCgroups(plan: PlanWriter, mount: SpecMount, options: MountOptions): void {
  const hierarchies = readFileSync("/proc/self/cgroup", "utf8").trim().split("\n");
  const named = hierarchies.map((line) => line.split(":")[1] ?? "").filter((controllers) => controllers !== "");
  if (named.length === 0) {
    plan.add("MOUNT", "cgroup2", "cgroup", mount.destination, options.attributes);
    return;
  }
  plan.add("MOUNT", "tmpfs", "cgroup", mount.destination, options.attributes & ~1, "mode=755", "size=65536");
  for (const controllers of named) {
    const name = controllers.startsWith("name=");
    const directory = `${mount.destination}/${name ? controllers.slice(5) : controllers}`;
    const wanted = name ? ["none", controllers] : controllers.split(",");
    plan.add("MOUNT", "cgroup", "cgroup", directory, options.attributes, ...wanted);
  }
}

const STANDARD: readonly (readonly [string, number, number])[] = [
  ["null", 1, 3],
  ["zero", 1, 5],
  ["full", 1, 7],
  ["random", 1, 8],
  ["urandom", 1, 9],
  ["tty", 5, 0],
];

function standardDevices(given: readonly SpecDevice[]): SpecDevice[] {
  return STANDARD.map(([name, major, minor]): SpecDevice => {
    return { path: `/dev/${name}`, type: "c", major, minor, fileMode: 0o666 };
  }).filter((device) => !given.some(({ path }) => path === device.path));
}

/** The S_IF* bits for each OCI device type. */
const TYPE_BITS: Readonly<Record<SpecDevice["type"], number>> = { c: 0o020000, u: 0o020000, b: 0o060000, p: 0o010000 };

function addDevices(plan: PlanWriter, devices: readonly SpecDevice[]): void {
  for (const device of devices) {
    const mode = TYPE_BITS[device.type] | ((device.fileMode ?? 0o666) & 0o7777);
    plan.add("DEVICE", device.path, mode, device.major ?? 0, device.minor ?? 0, device.uid ?? 0, device.gid ?? 0);
  }
}

function addLinks(plan: PlanWriter): void {
  plan.add("SYMLINK", "pts/ptmx", "/dev/ptmx");
  plan.add("SYMLINK", "/proc/self/fd", "/dev/fd");
  plan.add("SYMLINK", "/proc/self/fd/0", "/dev/stdin");
  plan.add("SYMLINK", "/proc/self/fd/1", "/dev/stdout");
  plan.add("SYMLINK", "/proc/self/fd/2", "/dev/stderr");
  plan.add("SYMLINK", "/proc/kcore", "/dev/core");
}
