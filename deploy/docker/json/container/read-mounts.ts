// Reads a container's mounts from the four fields that can define them: Mounts, Binds, Tmpfs and Volumes.

import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { checkVolumeDriver, isPlugin } from "../../../../proto/model/volume/drivers.ts";
import { checkTmpfsOptions, parseTmpfs } from "../../../../proto/model/volume/tmpfs.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import type { Fields } from "../fields.ts";
import { readMount } from "../mount.ts";

const { BIND, IMAGE, TMPFS, VOLUME } = Mount_Type;
const PROPAGATION = /^r?(private|shared|slave)$/;
/** A mode may have one option from each group. SELinux labels and macOS consistency options have no effect. */
const MODE_WORDS = [/^r[ow]$/, PROPAGATION, /^nocopy$/, /^[zZ]$/, /^(consistent|cached|delegated|default)$/];

export function readMounts(body: Fields): { readonly mounts: Mount[]; readonly tmpfsOptions: Record<string, string> } {
  const host = body.object("HostConfig");
  const volumeDriver = host.string("VolumeDriver");
  checkVolumeDriver(volumeDriver);
  const withDriver = (mount: Mount): Mount =>
    mount.type === VOLUME && isPlugin(volumeDriver) ? { ...mount, volumeDriver } : mount;
  const requested = [
    ...host.strings("Binds").map(parseBind).map(withDriver),
    ...host.objects("Mounts").map(readMount),
    ...Object.entries(host.stringMap("Tmpfs")).map(([target, options]) => parseTmpfs({ target, options })),
  ];
  const mounts = new Map<string, Mount>();
  const tmpfsOptions: Record<string, string> = {};
  for (const mount of requested) {
    const target = cleanTarget(mount.target);
    if (mounts.has(target)) throw invalid(`Duplicate mount point: ${target}`);
    checkSource(mount);
    checkTmpfsOptions(mount);
    // A standalone container stores its tmpfs options outside its mounts.
    mounts.set(target, { ...mount, target, tmpfsOptions: [] });
    if (mount.tmpfsOptions.length > 0) tmpfsOptions[target] = mount.tmpfsOptions.join(",");
  }
  for (const target of Object.keys(body.object("Volumes").json).map(cleanTarget))
    if (!mounts.has(target)) mounts.set(target, withDriver(Mount.create({ type: VOLUME, target })));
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

function checkSource({ image, type, source, target, volumeSubpath }: Mount): void {
  const refused = (why: string): SwarmError => invalid(`invalid mount config for ${target}: ${why}`);
  if (type === VOLUME && source !== "") checkVolumeName(source);
  if (type === TMPFS && source !== "") throw refused("a tmpfs mount cannot have a source");
  if (type === BIND && !isAbsolute(source))
    throw refused(`invalid mount path: '${source}' mount path must be absolute`);
  if (type === IMAGE && source === "") throw refused("field Source must not be empty");
  if (type !== IMAGE && image !== undefined) throw refused("ImageOptions are for mounts of type image");
  if ([volumeSubpath, image?.subpath ?? ""].some((path) => path.startsWith("/") || path.split("/").includes("..")))
    throw refused("subpath must be a relative path within the volume");
}

export function cleanTarget(target: string): string {
  if (!isAbsolute(target)) throw invalid(`invalid mount path: '${target}' mount path must be absolute`);
  const clean = cleanPath(target);
  if (clean === "/") throw invalid("invalid specification: destination can't be '/'");
  return clean;
}

function isAbsolute(path: string): boolean {
  return path.startsWith("/") && !path.includes("\0");
}
