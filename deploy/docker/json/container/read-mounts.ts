// Reads a container's mounts from the four fields that can define them: Mounts, Binds, Tmpfs and Volumes.

import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { parseBytes } from "../../../../proto/base/units.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { checkVolumeDriver, checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import type { Fields } from "../fields.ts";

const { BIND, TMPFS, VOLUME } = Mount_Type;
const PROPAGATION = /^r?(private|shared|slave)$/;
/** A mode may have one option from each group. SELinux labels and macOS consistency options have no effect. */
const MODE_WORDS = [/^r[ow]$/, PROPAGATION, /^nocopy$/, /^[zZ]$/, /^(consistent|cached|delegated|default)$/];
const TMPFS_OPTION =
  /^((no)?(exec|suid|dev|atime|diratime|relatime|strictatime)|a?sync|dirsync|noswap|size=\d+%|(uid|gid|nr_inodes|nr_blocks|mpol)=[\w:-]+)$/;

/** Reads one item of Mounts, for a container or a service. */
export function readMount(given: Fields): Mount {
  const [bind, volume, tmpfs] = [
    given.object("BindOptions"),
    given.object("VolumeOptions"),
    given.object("TmpfsOptions"),
  ];
  return {
    type: given.choice("Type", { "": BIND, bind: BIND, volume: VOLUME, tmpfs: TMPFS }),
    source: given.string("Source"),
    target: given.string("Target"),
    readOnly: given.boolean("ReadOnly"),
    bindPropagation: bind.string("Propagation"),
    bindCreateSrc: bind.boolean("CreateMountpoint"),
    bindNonRecursive: bind.boolean("NonRecursive"),
    tmpfsSizeBytes: tmpfs.integer("SizeBytes", { min: 0 }),
    tmpfsMode: tmpfs.integer("Mode", { min: 0, max: 0o7777 }) || undefined,
    volumeNoCopy: volume.boolean("NoCopy"),
    volumeLabels: volume.stringMap("Labels"),
    volumeDriver: volume.object("DriverConfig").string("Name"),
    volumeOptions: volume.object("DriverConfig").stringMap("Options"),
    volumeSubpath: volume.string("Subpath"),
  };
}

export function readMounts(body: Fields): { readonly mounts: Mount[]; readonly tmpfsOptions: Record<string, string> } {
  const host = body.object("HostConfig");
  checkVolumeDriver(host.string("VolumeDriver"));
  const requested = [
    ...host.strings("Binds").map((text) => ({ mount: parseBind(text), options: [] })),
    ...host
      .objects("Mounts")
      .map((given) => ({ mount: readMount(given), options: flagsOf(given.object("TmpfsOptions")) })),
    ...Object.entries(host.stringMap("Tmpfs")).map(parseTmpfs),
  ];
  const mounts = new Map<string, Mount>();
  const tmpfsOptions: Record<string, string> = {};
  for (const { mount, options } of requested) {
    const target = cleanTarget(mount.target);
    if (mounts.has(target)) throw invalid(`Duplicate mount point: ${target}`);
    checkSource(mount);
    const unknown = options.find((option) => !TMPFS_OPTION.test(option));
    if (unknown !== undefined) throw invalid(`invalid tmpfs option "${unknown}" for ${target}`);
    mounts.set(target, { ...mount, target });
    if (options.length > 0) tmpfsOptions[target] = options.join(",");
  }
  for (const target of Object.keys(body.object("Volumes").json).map(cleanTarget))
    if (!mounts.has(target)) mounts.set(target, Mount.create({ type: VOLUME, target }));
  return { mounts: [...mounts.values()], tmpfsOptions };
}

/** Parses [SOURCE:]TARGET[:MODE]. */
function parseBind(text: string): Mount {
  if (!text.includes(":")) return Mount.create({ type: VOLUME, target: text });
  const [source = "", target = "", mode = "", ...more] = text.split(":");
  if (source === "" || !target.startsWith("/") || more.length > 0)
    throw invalid(`invalid volume specification: '${text}': it must be SOURCE:/TARGET or SOURCE:/TARGET:MODE`);
  const words = mode === "" ? [] : mode.split(",");
  if (MODE_WORDS.filter((form) => words.some((word) => form.test(word))).length !== words.length)
    throw invalid(`invalid mode: ${mode}`);
  const common = { source, target, readOnly: words.includes("ro") };
  if (!source.startsWith("/")) return Mount.create({ ...common, type: VOLUME, volumeNoCopy: words.includes("nocopy") });
  const bindPropagation = words.find((word) => PROPAGATION.test(word)) ?? "";
  return Mount.create({ ...common, type: BIND, bindCreateSrc: true, bindPropagation });
}

function parseTmpfs([target, text]: readonly [string, string]): { mount: Mount; options: string[] } {
  let mount = Mount.create({ type: TMPFS, target });
  const options: string[] = [];
  for (const word of text.split(",")) {
    const value = word.slice(word.indexOf("=") + 1);
    if (word === "ro" || word === "rw") mount = { ...mount, readOnly: word === "ro" };
    else if (/^size=[^%]*$/.test(word)) mount = { ...mount, tmpfsSizeBytes: parseBytes(value) };
    else if (/^mode=0?[0-7]{1,4}$/.test(word)) mount = { ...mount, tmpfsMode: parseInt(value, 8) };
    else if (!/^(defaults|r?private|)$/.test(word)) options.push(word);
  }
  return { mount, options };
}

/** Reads options of the form [["exec"], ["uid", "1000"]]. */
function flagsOf(tmpfs: Fields): string[] {
  const options = tmpfs.value("Options") ?? [];
  const isPair = (one: unknown): one is string[] => Array.isArray(one) && one.every((word) => typeof word === "string");
  if (Array.isArray(options) && options.every(isPair)) return options.map((pair) => pair.join("="));
  throw tmpfs.invalid("Options", "it must be a list of lists of strings");
}

function checkSource({ type, source, target, volumeSubpath }: Mount): void {
  const refused = (why: string): SwarmError => invalid(`invalid mount config for ${target}: ${why}`);
  if (type === VOLUME && source !== "") checkVolumeName(source);
  if (type === TMPFS && source !== "") throw refused("a tmpfs mount cannot have a source");
  if (type === BIND && !isAbsolute(source))
    throw refused(`invalid mount path: '${source}' mount path must be absolute`);
  if (volumeSubpath.startsWith("/") || volumeSubpath.split("/").includes(".."))
    throw refused("subpath must be a relative path within the volume");
}

export function cleanTarget(target: string): string {
  if (!isAbsolute(target)) throw invalid(`invalid mount path: '${target}' mount path must be absolute`);
  const parts: string[] = [];
  for (const part of target.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  if (parts.length === 0) throw invalid("invalid specification: destination can't be '/'");
  return `/${parts.join("/")}`;
}

function isAbsolute(path: string): boolean {
  return path.startsWith("/") && !path.includes("\0");
}
