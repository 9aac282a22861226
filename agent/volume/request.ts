// What callers request of a node's volumes, and the checks of an existing volume against a request.

import { isDeepStrictEqual } from "node:util";
import type { ImageDirectory } from "../../native/index.ts";
import { SwarmError, invalid, preconditionError, unlessInvalid } from "../../proto/base/errors.ts";
import { sha256Hex } from "../../proto/base/sha256.ts";
import type { FilesChange, MountedImage } from "../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { isPlugin } from "../../proto/model/volume/drivers.ts";
import {
  AUTO_SIZE,
  FAILOVER_OPTION,
  MAX_SIZE_OPTION,
  hasGrowthOption,
  hasOnlySizedOptions,
  sizedOptions,
} from "../../proto/model/volume/sized.ts";
import { ANONYMOUS_LABEL, VOLUME_DRIVER } from "../../proto/model/volume/volume.ts";
import type { VolumeRecord } from "./record.ts";
import type { Origin } from "./refill.ts";

export interface VolumeRequest extends Pick<VolumeRecord, "slotMount" | "usedBy"> {
  /** Empty for an anonymous volume. */
  readonly name: string;
  /** Empty means that of an existing volume, or else "local". */
  readonly driver: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly options: Readonly<Record<string, string>>;
  /** What a new volume is created with. */
  readonly seed?: VolumeSeed | undefined;
  /** Brings an existing volume up to the seed. */
  readonly change?: FilesChange | undefined;
}

export interface VolumeSeed extends MountedImage {
  /** Undefined if the image was not fetched, because the volume existed. */
  readonly layers: readonly string[] | undefined;
}

export interface VolumeUse extends VolumeRequest {
  /** The path in the container. */
  readonly target: string;
  readonly readOnly?: boolean;
  /** The directory in the volume that is mounted. Empty or absent for all of it. */
  readonly subpath?: string;
  readonly createsSubpath?: boolean | undefined;
  /** The stack that the volume must belong to, without driver options. A new volume gets its label. */
  readonly stack?: string | undefined;
  /** The image directory from which that directory is populated if it is empty. */
  readonly image: ImageDirectory | undefined;
  /** For a kept anonymous volume: the files that it gets if no task has changed it. */
  readonly origin?: Origin | undefined;
}

export interface HoldRequest {
  readonly containerId: string;
  /** The display name. */
  readonly task: string;
  readonly isOneOff?: boolean | undefined;
  readonly uses: readonly VolumeUse[];
  /** Names of volumes that must already exist, unless they were removed on request. */
  readonly required?: readonly string[] | undefined;
}

/** Driver options can make a volume any path of the host. */
export function checkStack({ driver, labels, name, options }: VolumeRecord, stack: string): void {
  const isOwn = labels[STACK_LABEL] === stack;
  if (isOwn && driver === undefined && hasOnlySizedOptions(options)) return;
  const storage = driver === undefined ? "has driver options" : `belongs to plugin ${driver}`;
  throw new SwarmError(
    "PermissionDenied",
    `volume ${name} exists on this node and ${isOwn ? storage : `does not belong to stack ${stack}`}: use another name, or deploy again with the grant volume=${name}`,
  );
}

/** Using another driver's volume would put the data where nobody expects it. Empty accepts any driver. */
export function checkSameDriver({ driver = VOLUME_DRIVER, name }: VolumeRecord, requested: string): void {
  if (requested === "" || requested === driver) return;
  const flag = isPlugin(driver) ? "" : "--local ";
  throw preconditionError(
    `volume ${name} already exists on this node with driver ${driver}, not ${requested}: use another name, or remove it with "tsswarm volume rm ${flag}${name}"`,
  );
}

/** An existing volume keeps its options. No options accept any, and the error omits them because they can hold passwords. */
export function checkSameOptions(
  { driver, name, options }: Pick<VolumeRecord, "driver" | "name" | "options">,
  requested: VolumeRequest["options"],
): void {
  const meaningOf = (each: VolumeRequest["options"]): object =>
    (driver === undefined ? unlessInvalid(() => sizedOptions(each)) : undefined) ?? { ...each };
  // A volume that grows by itself no longer has the size that it was created with.
  const grows = driver === undefined && hasGrowthOption(requested);
  const same = grows ? { [MAX_SIZE_OPTION]: AUTO_SIZE, ...requested, size: options["size"] ?? "" } : requested;
  if (Object.keys(requested).length === 0 || isDeepStrictEqual(meaningOf(options), meaningOf(same))) return;
  throw preconditionError(
    `volume ${name} already exists on this node with other options: use another name, or, to add a size or replicas, set them in the mount of its service`,
  );
}

/** For a volume or a standalone container, where the option would have no effect. */
export function checkNoFailover({ driver, options }: Pick<VolumeRequest, "driver" | "options">): void {
  if (isPlugin(driver) || !(FAILOVER_OPTION in options)) return;
  throw invalid(`only a service can fail over: set ${FAILOVER_OPTION} in its --mount or in a stack file instead`);
}

/** Whether the request leaves the storage open. A stack's own volume without a driver is local. */
export function mayBeOnPlugin({ driver, labels, options }: VolumeRequest): boolean {
  return driver === "" && Object.keys(options).length === 0 && !(STACK_LABEL in labels || ANONYMOUS_LABEL in labels);
}

export function anonymous<T extends VolumeRequest>(request: T, name: string): T {
  return { ...request, name, labels: { ...request.labels, [ANONYMOUS_LABEL]: "" } };
}

/** The name of an anonymous volume. It is deterministic, so that a recreated container can find or remove it. */
export function anonymousVolumeName(containerId: string, target: string): string {
  return sha256Hex(`tsswarm volume ${containerId} ${target}`);
}
