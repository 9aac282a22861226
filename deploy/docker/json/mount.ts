// Converts one item of Mounts, of a container or a service, from and to Docker's JSON.

import { type Mount, Mount_Type, MountedImage } from "../../../proto/gen/specs.ts";
import type { Fields } from "./fields.ts";
import { type Json, type JsonEntries, compact } from "./value.ts";

const { BIND, IMAGE, TMPFS, VOLUME } = Mount_Type;
const TYPES = { bind: BIND, volume: VOLUME, tmpfs: TMPFS, image: IMAGE };

export function mountTypeName(type: Mount_Type): string {
  return Object.entries(TYPES).find(([, each]) => each === type)?.[0] ?? "bind";
}

/** Consistency has no effect on Linux, and neither has ReadOnlyForceRecursive, which every supported kernel does. */
export function readMount(given: Fields): Mount {
  const type = given.choice("Type", { "": BIND, ...TYPES }, { ignoreCase: true });
  const bind = given.object("BindOptions");
  const volume = given.object("VolumeOptions");
  const tmpfs = given.object("TmpfsOptions");
  const subpath = given.object("ImageOptions").string("Subpath");
  return {
    type,
    source: given.string("Source"),
    target: given.string("Target"),
    readOnly: given.boolean("ReadOnly"),
    bindPropagation: bind.string("Propagation").toLowerCase(),
    bindCreateSrc: bind.boolean("CreateMountpoint"),
    bindNonRecursive: bind.boolean("NonRecursive"),
    bindReadOnlyNonRecursive: bind.boolean("ReadOnlyNonRecursive"),
    bindMapped: false,
    tmpfsSizeBytes: tmpfs.integer("SizeBytes", { min: 0 }),
    tmpfsMode: tmpfs.integer("Mode", { min: 0, max: 0o7777 }) || undefined,
    tmpfsOptions: readTmpfsOptions(tmpfs),
    volumeNoCopy: volume.boolean("NoCopy"),
    volumeLabels: volume.stringMap("Labels"),
    volumeDriver: volume.object("DriverConfig").string("Name"),
    volumeOptions: volume.object("DriverConfig").stringMap("Options"),
    volumeSubpath: volume.string("Subpath"),
    volumeCreateSubpath: undefined,
    volumeSeed: undefined,
    filesChange: undefined,
    keptPaths: undefined,
    volumeStack: undefined,
    volumeShared: undefined,
    volumeSingleCopy: undefined,
    volumePerNode: undefined,
    sharedStorage: undefined,
    volumeStaysPlain: undefined,
    image: type === IMAGE || subpath !== "" ? MountedImage.create({ subpath }) : undefined,
  };
}

/** Reads options of the form [["exec"], ["uid", "1000"]]. */
function readTmpfsOptions(tmpfs: Fields): string[] {
  const options = tmpfs.value("Options") ?? [];
  const isPair = (one: unknown): one is string[] => Array.isArray(one) && one.every((word) => typeof word === "string");
  if (Array.isArray(options) && options.every(isPair)) return options.map((pair) => pair.join("="));
  throw tmpfs.invalid("Options", "it must be a list of lists of strings");
}

export function mountJson(mount: Mount): Json {
  return compact({ ...commonJson(mount), ...optionsJson(mount) });
}

/** A container's mount reads back as it was sent, with the fields that have no effect and with empty options. */
export function requestedMountJson(given: Fields): Json {
  const mount = readMount(given);
  const { BindOptions, VolumeOptions, ...others } = optionsJson(mount);
  const isForced = given.object("BindOptions").boolean("ReadOnlyForceRecursive");
  const options = {
    BindOptions: { ...BindOptions, ...compact({ ReadOnlyForceRecursive: isForced }) },
    VolumeOptions: { ...(given.object("VolumeOptions").has("DriverConfig") && { DriverConfig: {} }), ...VolumeOptions },
    ...others,
  };
  return {
    ...compact({ ...commonJson(mount), Consistency: given.string("Consistency") }),
    ...Object.fromEntries(Object.entries(options).filter(([key]) => given.has(key))),
  };
}

function commonJson({ readOnly, source, target, type }: Mount): JsonEntries {
  return { Type: mountTypeName(type), Source: source, Target: target, ReadOnly: readOnly };
}

function optionsJson(mount: Mount): Record<`${Capitalize<keyof typeof TYPES>}Options`, ReturnType<typeof compact>> {
  return {
    BindOptions: compact({
      Propagation: mount.bindPropagation,
      NonRecursive: mount.bindNonRecursive,
      CreateMountpoint: mount.bindCreateSrc,
      ReadOnlyNonRecursive: mount.bindReadOnlyNonRecursive,
    }),
    VolumeOptions: compact({
      NoCopy: mount.volumeNoCopy,
      Labels: mount.volumeLabels,
      Subpath: mount.volumeSubpath,
      DriverConfig: compact({ Name: mount.volumeDriver, Options: mount.volumeOptions }),
    }),
    ImageOptions: compact({ Subpath: mount.image?.subpath }),
    TmpfsOptions: compact({
      SizeBytes: mount.tmpfsSizeBytes,
      Mode: mount.tmpfsMode,
      Options: mount.tmpfsOptions.map((option) => option.split("=")),
    }),
  };
}
