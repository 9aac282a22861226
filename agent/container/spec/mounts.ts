// The mounts of a container's runtime spec: system mounts, the generated /etc files, and the requested mounts.

import { posix } from "node:path";
import type { SpecMount } from "../../../native/index.ts";
import { type SwarmError, invalid } from "../../../proto/base/errors.ts";
import { isWithin } from "../../../proto/base/path.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { ContainerRequest } from "../request.ts";
import { systemMounts } from "./system-mounts.ts";

/** The source of a volume is its directory. That of an image is a directory on which to mount its `layers`. */
export interface ResolvedMount extends Mount {
  readonly layers?: readonly string[];
  /** See SpecMount. */
  readonly writableDir?: string | undefined;
  /** A volume that is a bind mount of a directory on the host. */
  readonly isHostDirectory?: boolean;
  /** A read-only bind that gets the host's later mounts as read-only too. */
  readonly followsHost?: boolean;
}

const TMPFS_MODE = 0o1777;

/** Returns all mounts, parents first. A requested mount replaces a standard one with the same target. */
export function specMounts(
  request: Pick<ContainerRequest, "idMap" | "joins" | "options" | "spec">,
  etcFiles: readonly { readonly target: string; readonly source: string }[],
): readonly SpecMount[] {
  const container = request.spec;
  const hasUserns = request.idMap !== undefined;
  const requested = new Map<string, SpecMount>();
  for (const mount of container.mounts) {
    const destination = checkTarget(mount.target);
    if (requested.has(destination)) throw invalid(`Duplicate mount point: ${destination}; mount each path once`);
    const { tmpfsOptions } = request.options;
    const further = tmpfsOptions[mount.target] ?? tmpfsOptions[destination] ?? "";
    requested.set(
      destination,
      mount.type === Mount_Type.TMPFS
        ? tmpfs(mount, destination, [...mount.tmpfsOptions, ...further.split(",")])
        : mappedIf(
            hasUserns && (isNodeData(mount) || request.options.idmappedBinds.includes(mount.target)),
            bind(mount, destination),
          ),
    );
  }
  const etc = etcFiles.map(({ target, source }): SpecMount => {
    const options = ["rbind", "rprivate", ...(container.readOnly ? ["ro"] : [])];
    return mappedIf(hasUserns, { destination: target, type: "bind", source, options });
  });
  const standard = [...systemMounts(request), ...etc].filter((mount) => !requested.has(mount.destination));
  const own = [...requested.values()].map((mount) => withoutHostPropagation(mount, standard));
  const hasOwnDev = requested.get("/dev")?.type === "bind";
  const provided = hasOwnDev ? standard.filter((mount) => !isNewInDev(mount)) : standard;
  // sort() is stable, so mounts of equal depth keep their order.
  return [...provided, ...own].sort((a, b) => depth(a.destination) - depth(b.destination));
}

/**
 * Only these are idmapped. Through an idmapped bind of a host directory, the container's root would act as the host's
 * root there, and could leave setuid programs for the host's users.
 */
function isNodeData({ isHostDirectory, type }: ResolvedMount): boolean {
  return type === Mount_Type.VOLUME && isHostDirectory !== true;
}

function mappedIf(isMapped: boolean, mount: SpecMount): SpecMount {
  return isMapped ? { ...mount, options: [...(mount.options ?? []), "idmap"] } : mount;
}

/** A bind on /dev brings its own pts, shm and mqueue. The shared memory of another container is still mounted. */
function isNewInDev({ destination, type }: SpecMount): boolean {
  return destination.startsWith("/dev/") && type !== "borrowed";
}

/** The mounts for accessing the files of a stopped container, parents first. */
export function stoppedMounts(
  mounts: readonly ResolvedMount[],
  { hasUserns }: { readonly hasUserns: boolean },
): readonly SpecMount[] {
  return mounts
    .map((mount) =>
      mount.type === Mount_Type.TMPFS
        ? tmpfs(mount, checkTarget(mount.target), [])
        : mappedIf(hasUserns && isNodeData(mount), bind({ ...mount, bindPropagation: "" }, checkTarget(mount.target))),
    )
    .sort((a, b) => depth(a.destination) - depth(b.destination));
}

/**
 * Downgrades a shared bind of /dev, /sys or /etc to a slave. Otherwise the standard mounts below it would propagate and
 * hide the host's.
 */
function withoutHostPropagation(mount: SpecMount, provided: readonly SpecMount[]): SpecMount {
  if (!provided.some(({ destination }) => destination.startsWith(`${mount.destination}/`))) return mount;
  return { ...mount, options: (mount.options ?? []).map((option) => option.replace(/^(r?)shared$/, "$1slave")) };
}

/**
 * As in Docker, a bind that contains the daemon's state follows the host's mounts by default, and so does one of the
 * volumes. A private one would find later volumes empty. `dir` is the container's directory.
 */
export function withDefaultPropagation(mount: Mount, dir: string): Mount {
  if (mount.type !== Mount_Type.BIND || mount.bindPropagation !== "") return mount;
  const source = posix.resolve(mount.source);
  const showsVolumes = isWithin(dir, source) || isWithin(source, posix.resolve(dir, "../../volumes"));
  return showsVolumes ? followingHost(mount) : mount;
}

/** The mounts that reach a slave are writable, so the shim copies them into a read-only bind instead. */
export function followingHost(mount: Mount): ResolvedMount {
  const staysReadOnly = mount.readOnly && !mount.bindReadOnlyNonRecursive;
  return staysReadOnly ? { ...mount, followsHost: true } : { ...mount, bindPropagation: "rslave" };
}

/** A shared or slave mount propagates only if the container's root is shared or a slave too. */
export function specPropagation(mounts: readonly Mount[]): "rshared" | "rslave" | undefined {
  const requested = mounts.map((mount) => mount.bindPropagation);
  if (requested.some((name) => name === "shared" || name === "rshared")) return "rshared";
  return requested.some((name) => name === "slave" || name === "rslave") ? "rslave" : undefined;
}

function depth(path: string): number {
  return path.split("/").length;
}

function checkTarget(target: string): string {
  const because = (why: string): SwarmError => invalid(`invalid mount target ${JSON.stringify(target)}: ${why}`);
  if (!target.startsWith("/")) throw because("must be an absolute path in the container");
  const clean = posix.resolve(target);
  if (clean === "/") throw because("cannot mount over the container's root; choose a subdirectory");
  if (clean === "/proc" || clean.startsWith("/proc/"))
    throw because("cannot mount on or under /proc; choose another directory");
  return clean;
}

const PROPAGATION: readonly string[] = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];

function bind(mount: ResolvedMount, destination: string): SpecMount {
  if (mount.type === Mount_Type.IMAGE) return image(mount, destination);
  if (!mount.source.startsWith("/"))
    throw invalid(
      `bind mount on ${destination}: the source ${JSON.stringify(mount.source)} must be an absolute path on the node`,
    );
  const propagation = mount.bindPropagation || "rprivate";
  if (!PROPAGATION.includes(propagation))
    throw invalid(
      `bind mount on ${destination}: propagation ${JSON.stringify(propagation)} must be one of ${PROPAGATION.join(", ")}`,
    );
  const isRecursive = !mount.bindNonRecursive;
  // "rro" also makes submounts read-only.
  const nested = mount.bindReadOnlyNonRecursive ? "top-ro" : mount.followsHost === true ? "follow-ro" : "rro";
  const readOnly = mount.readOnly ? [isRecursive ? nested : "ro"] : [];
  const below = mount.volumeSubpath === "" ? [] : [`subpath=${mount.volumeSubpath}`];
  const options = [isRecursive ? "rbind" : "bind", propagation, ...readOnly, ...below];
  return { destination, type: "bind", source: posix.resolve(mount.source), options };
}

function image(mount: ResolvedMount, destination: string): SpecMount {
  const { layers = [], source, writableDir } = mount;
  const subpath = mount.image?.subpath ?? "";
  const options = [
    "bind",
    "rprivate",
    writableDir === undefined ? "ro" : "rw",
    ...(subpath === "" ? [] : [`subpath=${subpath}`]),
  ];
  return { destination, type: "bind", source, options, layers, ...(writableDir !== undefined && { writableDir }) };
}

function tmpfs(mount: Mount, destination: string, further: readonly string[]): SpecMount {
  if (mount.tmpfsSizeBytes < 0) throw invalid(`tmpfs mount on ${destination}: the size must not be negative`);
  const mode = (mount.tmpfsMode ?? TMPFS_MODE) & 0o7777;
  const size = mount.tmpfsSizeBytes > 0 ? [`size=${mount.tmpfsSizeBytes}`] : [];
  const readOnly = mount.readOnly ? ["ro"] : [];
  const options = ["noexec", "nosuid", "nodev", `mode=${mode.toString(8)}`, ...size, ...readOnly];
  const last = new Map(
    [...options, ...further].filter((option) => option !== "").map((option) => [subjectOf(option), option]),
  );
  return { destination, type: "tmpfs", source: "tmpfs", options: [...last.values()] };
}

/** The setting that an option controls. The last option for a setting wins, so "exec" overrides "noexec". */
function subjectOf(option: string): string {
  return option === "rw" ? "ro" : option.replace(/^(?:no|rel|strict)|=.*/g, "");
}
