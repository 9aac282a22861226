// The layout of a volume's backup: its files in /volume, and what is needed to recreate the volume in /volume.json.

import { DIRECTORY_LABEL, LIST_LABEL, SEED_LABEL } from "../../../proto/model/volume/directory.ts";
import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { isStringRecord } from "../../../proto/base/json.ts";
import type { RestoreWork } from "../../../proto/gen/volume-jobs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import {
  AUTO_SIZE,
  SIZED_OPTIONS,
  hasGrowthOption,
  sizedOptions,
  storedOptions,
  withGrowthLimit,
} from "../../../proto/model/volume/sized.ts";
import { ORIGIN_LABEL } from "../image-files.ts";
import type { VolumeTemplate } from "../types.ts";

type Strings = Readonly<Record<string, string>>;

export const FILES_DIR = "volume";
export const MANIFEST_FILE = "volume.json";
/** See carried-list.ts. */
export const LIST_FILE = "image-files";
export const MANIFEST_BYTES_MAX = 1_048_576;

/** These say which project or image files the data began with. */
const LABELS_OF_FILES: readonly string[] = [LIST_LABEL, ORIGIN_LABEL, SEED_LABEL];

export interface Manifest extends VolumeTemplate {
  /** The space that the files took, which is less than their length if they have holes. */
  readonly allocatedBytes: number;
  /** The backup has LIST_FILE. */
  readonly hasList?: true;
}

/** The text is untrusted. Only options that describe a size are kept, because others could mount a host's path. */
export function parseManifest(text: string): Manifest {
  const { allocatedBytes, hasList, labels, name, options } = objectIn(text);
  const isCount = typeof allocatedBytes === "number" && Number.isSafeInteger(allocatedBytes) && allocatedBytes >= 0;
  if (typeof name !== "string" || !isCount || !isStringRecord(labels) || !isStringRecord(options)) throw damaged();
  return { name, labels, options: onlySized(options), allocatedBytes, ...(hasList === true && { hasList }) };
}

/** The volume that a restore creates. What the service's mount specifies wins over the backup. */
export function restoredVolume(
  name: string,
  manifest: VolumeTemplate,
  mount: Pick<RestoreWork, "isFromOtherStack" | "labels" | "options">,
): VolumeTemplate {
  if (mount.isFromOtherStack === true) {
    const ofFiles = Object.entries(manifest.labels).filter(([key]) => LABELS_OF_FILES.includes(key));
    return { name, labels: { ...Object.fromEntries(ofFiles), ...mount.labels }, options: onlySized(mount.options) };
  }
  // Under another name it is not the stack's volume, and must not be removed or pruned with the stack.
  const labels = Object.entries(manifest.labels).filter(
    ([key]) => name === manifest.name || ![STACK_LABEL, DIRECTORY_LABEL].includes(key),
  );
  const requested = onlySized(mount.options);
  const inherited = "size" in requested ? withGrowthLimit(manifest.options, 0) : manifest.options;
  const options: Record<string, string> = { ...inherited, ...requested };
  // Sizes only grow, so the data may need more than the mount says.
  const [saved = 0, wanted = 0] = [manifest.options, requested].map((each) => sizedOptions(each)?.capacityBytes);
  // An automatic size is chosen again, because this node's disk may be smaller.
  if (hasGrowthOption(inherited)) options["size"] = AUTO_SIZE;
  else if (saved > wanted && options["size"] !== AUTO_SIZE) options["size"] = manifest.options["size"] ?? "";
  return { name, labels: { ...Object.fromEntries(labels), ...mount.labels }, options };
}

function onlySized(options: Strings): Strings {
  return Object.fromEntries(Object.entries(storedOptions(options)).filter(([key]) => SIZED_OPTIONS.includes(key)));
}

function objectIn(text: string): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(text) as object) };
  } catch {
    throw damaged();
  }
}

export function damaged(): SwarmError {
  return preconditionError(`the backup's ${MANIFEST_FILE} is invalid; choose another backup`);
}
