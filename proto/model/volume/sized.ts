// Parses the local driver's options `size`, `replicas`, `replica-interval`, `failover-max-loss`, `failover-group` and
// `snapshots`. A volume with a size is a btrfs file system in a preallocated file.

import { type SwarmError, invalid, unlessInvalid } from "../../base/errors.ts";
import { parseBytes, parseDuration, printBytes, printDuration } from "../../base/units.ts";
import { type Mount, Mount_Type } from "../../gen/specs.ts";

type Options = Readonly<Record<string, string>>;

/** These two belong to a service's mount. Volumes and backups do not store them. */
export const FAILOVER_OPTION = "failover-max-loss";
export const FAILOVER_GROUP_OPTION = "failover-group";
/** It lets a volume grow by itself. A node stores `size=auto` as the real size and this option. */
export const MAX_SIZE_OPTION = "max-size";
export const SIZED_OPTIONS: readonly string[] = [
  "size",
  MAX_SIZE_OPTION,
  "replicas",
  "replica-interval",
  FAILOVER_OPTION,
  FAILOVER_GROUP_OPTION,
  "snapshots",
];

/** The value of `size` that lets the node choose it (auto-size.ts). */
export const AUTO_SIZE = "auto";
/** The kernel cannot resize a file system to less. */
export const AUTO_BYTES_MIN: number = 256 * 2 ** 20;
/** A little more than mkfs.btrfs needs. */
export const CAPACITY_BYTES_MIN: number = 128 * 2 ** 20;
/** Just under the largest file that ext4 can hold. */
export const CAPACITY_BYTES_MAX: number = 15 * 2 ** 40;
export const VOLUME_REPLICAS_MAX = 5;
export const REPLICA_INTERVAL_DEFAULT_MS = 60_000;
export const REPLICA_INTERVAL_MIN_MS = 2_000;
export const REPLICA_INTERVAL_MAX_MS = 86_400_000;
export const MAX_LOSS_MIN_MS = 15_000;
/** The part of the maximum loss that the lease needs. The rest is for one interval and one transfer. */
const LEASE_ALLOWANCE_MS = 11_000;
export const MAX_LOSS_MAX_MS: number = 3 * REPLICA_INTERVAL_MAX_MS;

/** The names of the stored fields are those of VolumeDisk. */
export interface SizedOptions {
  /** With `size=auto`, the least that the volume has. */
  readonly capacityBytes: number;
  /** Set if the volume grows by itself: the size at which it stops. */
  readonly growthLimitBytes?: number;
  /** Includes the home, so 1 means that it is not replicated. */
  readonly replicas: number;
  readonly replicaIntervalMs: number;
  /** Set if the volume fails over automatically. */
  readonly maxLossMs?: number;
}

/** Returns undefined if none of the options is set. Throws InvalidArgument for invalid ones. */
export function sizedOptions(options: Options): SizedOptions | undefined {
  const keys = Object.keys(options);
  const given = keys.find((key) => SIZED_OPTIONS.includes(key));
  if (given === undefined) return undefined;
  const other = keys.find((key) => !SIZED_OPTIONS.includes(key));
  if (other !== undefined)
    throw invalid(
      `option ${given} cannot be combined with ${JSON.stringify(other.slice(0, 80))}: a volume with a size accepts only ${SIZED_OPTIONS.join(", ")}; to limit a tmpfs, use o=size=SIZE`,
    );
  const { size, replicas, "replica-interval": interval, [FAILOVER_OPTION]: maxLoss } = options;
  if (size === undefined) throw invalid(`option ${given} needs the option size, such as size=10G`);
  if (interval !== undefined && replicas === undefined)
    throw invalid("option replica-interval needs the option replicas, such as replicas=2");
  const { snapshots = "true" } = options;
  if (snapshots !== "true" && snapshots !== "false")
    throw invalidOption({ key: "snapshots", text: snapshots }, "true or false");
  checkGroup(options);
  const stored = {
    ...parseSizes(size, options),
    replicas: replicas === undefined ? 1 : parseReplicas(replicas),
    replicaIntervalMs: interval === undefined ? REPLICA_INTERVAL_DEFAULT_MS : parseInterval(interval),
  };
  return maxLoss === undefined ? stored : { ...stored, maxLossMs: parseMaxLoss(maxLoss, stored) };
}

/** The options of a service's mount that its volume is created with. */
export function storedOptions({ [FAILOVER_OPTION]: _, [FAILOVER_GROUP_OPTION]: __, ...stored }: Options): Options {
  return stored;
}

/** How often the volume is replicated: at its own interval, or as often as its maximum loss requires. */
export function effectiveIntervalMs({
  maxLossMs = Infinity,
  replicaIntervalMs,
}: Pick<SizedOptions, "maxLossMs" | "replicaIntervalMs">): number {
  return Math.min(replicaIntervalMs, Math.floor((maxLossMs - LEASE_ALLOWANCE_MS) / 2));
}

/** Whether a volume with a size and these options gets a snapshot each minute. */
export function takesSnapshots({ snapshots }: Options): boolean {
  return snapshots !== "false";
}

/** Whether the mount lets its volume grow by itself. */
export function growsAutomatically(mount: Mount): boolean {
  return hasGrowthOption(mount.volumeOptions) && sizedOptionsOf(mount) !== undefined;
}

export function hasGrowthOption(options: Options): boolean {
  return options["size"] === AUTO_SIZE || MAX_SIZE_OPTION in options;
}

/** A limit of 0 makes the size fixed. */
export function withGrowthLimit({ [MAX_SIZE_OPTION]: _, ...options }: Options, limitBytes: number): Options {
  if (limitBytes === 0) return options;
  return { ...options, [MAX_SIZE_OPTION]: limitBytes >= CAPACITY_BYTES_MAX ? AUTO_SIZE : sizeOption(limitBytes) };
}

/** Whether the mount requests automatic failover. */
export function failsOver(mount: Mount): boolean {
  return FAILOVER_OPTION in mount.volumeOptions && sizedOptionsOf(mount) !== undefined;
}

/** The name that links the mount's volume to others of its stack, so that they fail over together. */
export function failoverGroupOf(mount: Mount): string | undefined {
  return failsOver(mount) ? mount.volumeOptions[FAILOVER_GROUP_OPTION] : undefined;
}

/** Like `sizedOptions`, for a mount that has been validated. A plugin's options mean something else. */
export function sizedOptionsOf({ type, volumeDriver, volumeOptions }: Mount): SizedOptions | undefined {
  if (type !== Mount_Type.VOLUME || !["", "local"].includes(volumeDriver) || !("size" in volumeOptions))
    return undefined;
  return unlessInvalid(() => sizedOptions(volumeOptions));
}

/** Whether the options leave the volume's files in tsswarm's own directory. Others can mount any path or device. */
export function hasOnlySizedOptions(options: Options): boolean {
  return Object.keys(options).every((key) => SIZED_OPTIONS.includes(key));
}

/** Whether the mount has no plugin and no options, or only those of a volume with a size. */
export function hasPlainStorage(mount: Mount): boolean {
  if (!["", "local"].includes(mount.volumeDriver)) return false;
  return Object.keys(mount.volumeOptions).length === 0 || sizedOptionsOf(mount) !== undefined;
}

/** The exact value of the option `size` for that many bytes. */
export function sizeOption(bytes: number): string {
  if (bytes % 2 ** 30 === 0) return `${bytes / 2 ** 30}G`;
  return bytes % 2 ** 20 === 0 ? `${bytes / 2 ** 20}M` : String(bytes);
}

function parseSizes(size: string, options: Options): Pick<SizedOptions, "capacityBytes" | "growthLimitBytes"> {
  const capacityBytes = size === AUTO_SIZE ? AUTO_BYTES_MIN : parseCapacity({ key: "size", text: size });
  const text = options[MAX_SIZE_OPTION] ?? (size === AUTO_SIZE ? size : undefined);
  if (text === undefined) return { capacityBytes };
  const limitBytes = text === AUTO_SIZE ? CAPACITY_BYTES_MAX : parseCapacity({ key: MAX_SIZE_OPTION, text });
  // A stated size or a restore can take a volume beyond its limit.
  return { capacityBytes, growthLimitBytes: Math.max(capacityBytes, limitBytes) };
}

function parseCapacity({ key, text }: { readonly key: string; readonly text: string }): number {
  const bytes = unlessInvalid(() => parseBytes(text)) ?? 0;
  if (bytes >= CAPACITY_BYTES_MIN && bytes <= CAPACITY_BYTES_MAX) return bytes;
  const range = `from ${printBytes(CAPACITY_BYTES_MIN)} to ${printBytes(CAPACITY_BYTES_MAX)}`;
  throw invalidOption({ key, text }, `auto, or a size ${range}, such as 10G`);
}

function parseReplicas(text: string): number {
  if (/^[1-9]$/.test(text) && Number(text) <= VOLUME_REPLICAS_MAX) return Number(text);
  throw invalidOption(
    { key: "replicas", text },
    `a number from 1 to ${VOLUME_REPLICAS_MAX}, which includes the volume itself`,
  );
}

function parseInterval(text: string): number {
  const ms = unlessInvalid(() => parseDuration(text)) ?? 0;
  if (ms >= REPLICA_INTERVAL_MIN_MS && ms <= REPLICA_INTERVAL_MAX_MS) return ms;
  const range = `from ${printDuration(REPLICA_INTERVAL_MIN_MS)} to ${printDuration(REPLICA_INTERVAL_MAX_MS)}`;
  throw invalidOption({ key: "replica-interval", text }, `a duration ${range}, such as 60s`);
}

function parseMaxLoss(text: string, { replicas }: SizedOptions): number {
  if (replicas < 2) throw invalid(`option ${FAILOVER_OPTION} needs a replica to fail over to: add replicas=2`);
  const ms = unlessInvalid(() => parseDuration(text)) ?? 0;
  if (ms >= MAX_LOSS_MIN_MS && ms <= MAX_LOSS_MAX_MS) return Math.floor(ms);
  const range = `from ${printDuration(MAX_LOSS_MIN_MS)} to ${printDuration(MAX_LOSS_MAX_MS)}`;
  throw invalidOption({ key: FAILOVER_OPTION, text }, `a duration ${range}, such as 30s`);
}

function checkGroup({ [FAILOVER_GROUP_OPTION]: text, [FAILOVER_OPTION]: maxLoss }: Options): void {
  if (text === undefined) return;
  if (maxLoss === undefined)
    throw invalid(
      `option ${FAILOVER_GROUP_OPTION} needs the option ${FAILOVER_OPTION}, such as ${FAILOVER_OPTION}=30s`,
    );
  if (!/^[a-z\d][\w.-]{0,127}$/i.test(text))
    throw invalidOption(
      { key: FAILOVER_GROUP_OPTION, text },
      'a name of up to 128 letters, digits, "_", "." and "-" that starts with a letter or digit',
    );
}

function invalidOption({ key, text }: { readonly key: string; readonly text: string }, expected: string): SwarmError {
  return invalid(`invalid option ${key} ${JSON.stringify(text.slice(0, 80))}: it must be ${expected}`);
}
