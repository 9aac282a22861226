// Validates volume names and options by the rules of Docker's local driver. Managers apply them to services, and nodes
// to requests.

import { invalid } from "../../base/errors.ts";
import { SIZED_OPTIONS, sizedOptions } from "./sized.ts";

/** The built-in driver. */
export const VOLUME_DRIVER = "local";

/** Per node. */
export const VOLUMES_MAX = 10_000;
/** Per call between a node and the leader. */
export const VOLUME_PAGE_MAX = 500;

/** Arguments for mount(2). */
export interface VolumeMount {
  readonly type: string;
  readonly device: string;
  /** MS_*. */
  readonly flags: number;
  /** File system options: "size=10m,mode=700". */
  readonly data: string;
}

/** The limit for a directory name. */
const NAME_LENGTH_MAX = 255;
const NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/;
const TYPE = /^[a-z0-9][a-z0-9._-]{0,31}$/;
/** The kernel accepts one page. */
const OPTION_LENGTH_MAX = 4_095;
const OPTIONS: readonly string[] = ["type", "device", "o", ...SIZED_OPTIONS];

export const MS_RDONLY = 1;
const MS_BIND = 1 << 12;
const MS_REC = 1 << 14;
const FLAGS: Readonly<Record<string, number>> = {
  ro: MS_RDONLY,
  nosuid: 1 << 1,
  nodev: 1 << 2,
  noexec: 1 << 3,
  sync: 1 << 4,
  dirsync: 1 << 7,
  noatime: 1 << 10,
  nodiratime: 1 << 11,
  bind: MS_BIND,
  rbind: MS_BIND | MS_REC,
  relatime: 1 << 21,
  strictatime: 1 << 24,
  defaults: 0,
  rw: 0,
  suid: 0,
  dev: 0,
  exec: 0,
  async: 0,
  atime: 0,
  diratime: 0,
};

/** Throws InvalidArgument for an invalid name. */
export function checkVolumeName(name: string): void {
  const shown = JSON.stringify(name.slice(0, NAME_LENGTH_MAX));
  if (name.length === 1)
    throw invalid("volume name is too short, names should be at least two alphanumeric characters");
  if (!NAME.test(name))
    throw invalid(
      `${shown} includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are allowed. If you intended to pass a host directory, use type=bind with an absolute path`,
    );
  if (name.length > NAME_LENGTH_MAX)
    throw invalid(`volume name ${shown}... is too long: the limit is ${NAME_LENGTH_MAX} characters`);
}

export function isVolumeName(name: string): boolean {
  return NAME.test(name) && name.length <= NAME_LENGTH_MAX;
}

/**
 * Returns what to mount, or undefined for a plain directory or a volume with a size. Throws InvalidArgument for invalid
 * options.
 */
export function volumeMount(options: Readonly<Record<string, string>>): VolumeMount | undefined {
  const keys = Object.keys(options);
  if (keys.length === 0) return undefined;
  const unknown = keys.find((key) => !OPTIONS.includes(key));
  if (unknown !== undefined)
    throw invalid(`invalid option: ${JSON.stringify(unknown)}; valid volume options are ${OPTIONS.join(", ")}`);
  if (sizedOptions(options) !== undefined) return undefined;
  const { type = "", device = "", o = "" } = options;
  if (device === "") throw invalid('missing required option: "device"');
  if (type === "") throw invalid('missing required option: "type"');
  if (!TYPE.test(type)) throw invalid(`option type ${JSON.stringify(type)} is not a valid file system type`);
  for (const text of [device, o])
    if (text.length > OPTION_LENGTH_MAX || text.includes("\0"))
      throw invalid(`a volume option is longer than ${OPTION_LENGTH_MAX} characters or contains a NUL byte`);
  // CIFS writes a comma in a password as two commas.
  const keepsEmpty = type === "cifs" || type === "smb3";
  const words = o.split(",").filter((word) => keepsEmpty || word !== "");
  const flags = words.reduce((all, word) => all | (flagOf(word) ?? 0), 0);
  if ((flags & MS_BIND) !== 0 && !device.startsWith("/"))
    throw invalid(`option device ${JSON.stringify(device)} must be an absolute path for a bind mount`);
  return { type, device, flags, data: words.filter((word) => flagOf(word) === undefined).join(",") };
}

/**
 * Whether the options mount a file system that only one host may mount at a time. Throws InvalidArgument for invalid
 * options.
 */
export function isBlockDevice(options: Readonly<Record<string, string>>): boolean {
  const mount = volumeMount(options);
  if (mount === undefined || (mount.flags & MS_BIND) !== 0 || mount.type.startsWith("nfs")) return false;
  return /^\/[^/]/.test(mount.device);
}

function flagOf(word: string): number | undefined {
  return Object.hasOwn(FLAGS, word) ? FLAGS[word] : undefined;
}

/** Docker's label for anonymous volumes. */
export const ANONYMOUS_LABEL = "com.docker.volume.anonymous";
