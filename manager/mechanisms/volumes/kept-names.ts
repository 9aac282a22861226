// Names kept anonymous volumes, and finds those that a service left behind. A name encodes the mount's path and the
// image's repository, so the volume can be recognized after its service and deployment are gone.

import { cleanPath } from "../../../proto/base/path.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { KEPT_LABEL, isKeepablePath, keptVolumePrefix } from "../../../proto/model/volume/anonymous.ts";
import { directoryKey, directoryOfKey } from "../../../proto/model/volume/project-volumes.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { keptOptionsOf } from "../../../proto/model/volume/stack-failover.ts";

/** How much of a path fits in a volume's name. */
const KEY_LENGTH_MAX = 140;
/** The last parts are "m" for a mount, the repository's hash, a unique part, and the slot or the node's ID. */
const NAME = /^(?<service>.+?)_anon\.(?<key>.+)\.(?<mount>m?)(?<repository>[\da-f]{4})[\da-f]{8}\.(?<slot>[\w-]+)$/;
const SLOT = "{{.Task.Slot}}";

export interface KeptVolume {
  readonly copy: NormalizedVolumeCopy;
  /** The service that it was named for. */
  readonly service: string;
  readonly path: string;
  /** The name with the slot as a template. */
  readonly source: string;
  /** False for a mount without a source. */
  readonly isVolumeOfImage: boolean;
  readonly isOfGlobalService: boolean;
  readonly isOfImage: (image: string) => boolean;
}

/** `unique` keeps the name apart from that of a volume which was given up. */
export function newKeptMount(
  spec: NormalizedServiceSpec,
  {
    isVolumeOfImage,
    path,
    unique,
  }: { readonly path: string; readonly unique: string; readonly isVolumeOfImage: boolean },
): Mount {
  const id =
    (isVolumeOfImage ? "" : "m") + repositoryHash(spec.task.container.image) + sha256Hex(unique + path).slice(0, 8);
  return keptMount(spec, {
    isVolumeOfImage,
    path,
    source: `${keptVolumePrefix(spec.name)}${keyOf(path)}.${id}.${SLOT}`,
  });
}

export function keptMount(
  spec: NormalizedServiceSpec,
  { isVolumeOfImage, path, source }: Pick<KeptVolume, "isVolumeOfImage" | "path" | "source">,
): Mount {
  const stack = spec.labels[STACK_LABEL];
  const volumeLabels = {
    [KEPT_LABEL]: isVolumeOfImage ? "image" : "mount",
    ...(stack !== undefined && { [STACK_LABEL]: stack }),
  };
  return Mount.create({
    type: Mount_Type.VOLUME,
    source,
    target: path,
    volumeLabels,
    volumeOptions: keptOptionsOf(spec),
  });
}

/**
 * The kept volumes that a task would continue on, and that belong to the spec's stack, or like it to none. The newest
 * comes first. A path that is too long for the name is recognized only if it is one of `paths`.
 */
export function keptVolumesNear(
  view: ReadTx,
  { labels }: NormalizedServiceSpec,
  paths: readonly string[] = [],
): readonly KeptVolume[] {
  const stack = labels[STACK_LABEL] ?? "";
  const createdAtMs = ({ copy }: KeptVolume): number => copy.createdAtMs ?? copy.meta.createdAtMs;
  const found = view.volumes.all().flatMap((copy): readonly KeptVolume[] => {
    const { key = "", mount, repository, service, slot = "" } = NAME.exec(copy.name)?.groups ?? {};
    if (service === undefined || (copy.stack ?? stack) !== stack) return [];
    // A global service's volumes have no home.
    const isOfGlobalService = !/^\d+$/.test(slot);
    if (isOfGlobalService ? copy.stale : !copy.hasData || !copy.homeOf.includes(service)) return [];
    const path =
      key.length < KEY_LENGTH_MAX ? directoryOfKey(directoryKey("") + key) : paths.find((each) => keyOf(each) === key);
    if (path === undefined || !isKeepablePath(path)) return [];
    const source = copy.name.slice(0, -slot.length) + SLOT;
    const isOfImage = (image: string): boolean => repositoryHash(image) === repository;
    return [
      { copy, service, path: cleanPath(path), source, isVolumeOfImage: mount === "", isOfGlobalService, isOfImage },
    ];
  });
  return found.toSorted((a, b) => createdAtMs(b) - createdAtMs(a));
}

function keyOf(path: string): string {
  return directoryKey(cleanPath(path).slice(1)).slice(directoryKey("").length).slice(0, KEY_LENGTH_MAX);
}

function repositoryHash(image: string): string {
  return sha256Hex(repositoryOfImage(image) ?? image).slice(0, 4);
}
