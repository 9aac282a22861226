// Validates mounts: options must match the type, paths must be absolute, and targets must be unique.

import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { canDeclareSharing } from "../../../proto/model/volume/sharing.ts";
import { hasPlainStorage } from "../../../proto/model/volume/sized.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { cleanPath } from "../../../proto/base/path.ts";
import { type Mount, Mount_Type, type MountedImage } from "../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { isTmpfsOption } from "../../../proto/model/volume/tmpfs.ts";
import { checkDriverOptions, checkVolumeDriver } from "../../../proto/model/volume/drivers.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import {
  type Field,
  checkEnum,
  checkList,
  checkMap,
  checkNumber,
  checkText,
  checkUnique,
  invalidField,
  fieldError,
} from "./fields.ts";
import { NAME_MAX } from "./names.ts";
import { checkTemplateField } from "./template.ts";

const MOUNTS_MAX = 128;
const PATH_LENGTH_MAX = 4_095;
const TMPFS_BYTES_MAX = 2 ** 50;
const TMPFS_OPTIONS_MAX = 32;
const PROPAGATIONS: readonly string[] = ["", "private", "rprivate", "shared", "rshared", "slave", "rslave"];
const LABELS = { max: 64, valueMax: 4_096 };

export function checkMounts(field: Field<readonly Mount[]>): void {
  checkList(field, MOUNTS_MAX, checkMount);
  checkUnique(
    field,
    (mount) => cleanPath(mount.target),
    (target) => `Duplicate mount point: ${target}`,
  );
}

function checkMount({ path, value: mount }: Field<Mount>): void {
  checkEnum({ path: `${path}.type`, value: mount.type }, Mount_Type);
  checkPath({ path: `${path}.target`, value: mount.target });
  if (cleanPath(mount.target) === "/")
    throw fieldError(`${path}.target`, "a mount cannot replace the container's root");
  checkOwnOptions({ path, value: mount });
  checkSharing({ path, value: mount });
  if (mount.type === Mount_Type.BIND) checkBind({ path, value: mount });
  else if (mount.type === Mount_Type.VOLUME) checkVolume({ path, value: mount });
  else if (mount.type === Mount_Type.IMAGE) checkImage({ path, value: mount });
  else checkTmpfs({ path, value: mount });
}

/** Rejects options that belong to another mount type. */
function checkOwnOptions({ path, value: mount }: Field<Mount>): void {
  const isSet = (texts: Readonly<Record<string, string>>): boolean => Object.keys(texts).length > 0;
  const given: readonly (readonly [Mount_Type, string, boolean])[] = [
    [
      Mount_Type.BIND,
      "bind",
      mount.bindPropagation !== "" || mount.bindNonRecursive || mount.bindCreateSrc || mount.bindReadOnlyNonRecursive,
    ],
    [
      Mount_Type.TMPFS,
      "tmpfs",
      mount.tmpfsSizeBytes !== 0 || mount.tmpfsMode !== undefined || mount.tmpfsOptions.length > 0,
    ],
    [Mount_Type.IMAGE, "image", mount.image !== undefined],
    [
      Mount_Type.VOLUME,
      "volume",
      mount.volumeNoCopy ||
        isSet(mount.volumeLabels) ||
        isSet(mount.volumeOptions) ||
        (mount.volumeSeed ?? mount.volumeCreateSubpath ?? mount.filesChange ?? mount.keptPaths) !== undefined ||
        mount.volumeStack !== undefined ||
        `${mount.volumeDriver}${mount.volumeSubpath}` !== "",
    ],
  ];
  for (const [type, name, isGiven] of given)
    if (isGiven && mount.type !== type)
      throw fieldError(path, `mount ${mount.target}: ${name} options are for mounts of type ${name}`);
}

function checkSharing({ path, value: mount }: Field<Mount>): void {
  const { target, volumePerNode, volumeShared, volumeSingleCopy } = mount;
  if ((volumePerNode ?? volumeShared ?? volumeSingleCopy) !== undefined && !canDeclareSharing(mount))
    throw fieldError(path, `mount ${target}: multi-writer, single-copy and per-node are for volumes and bind mounts`);
  if (mount.sharedStorage === true && !(canDeclareSharing(mount) && mount.source !== ""))
    throw fieldError(path, `mount ${target}: shared-storage is for named volumes and bind mounts`);
  if (volumePerNode === true && volumeSingleCopy === true)
    throw fieldError(path, `mount ${target}: choose either single-copy or per-node`);
}

function checkBind({ path, value: mount }: Field<Mount>): void {
  checkPath({ path: `${path}.source`, value: mount.source });
  if (!PROPAGATIONS.includes(mount.bindPropagation))
    throw invalidField(
      { path: `${path}.bind_propagation`, value: mount.bindPropagation },
      `it must be one of ${PROPAGATIONS.slice(1).join(", ")}`,
    );
}

function checkTmpfs({ path, value: mount }: Field<Mount>): void {
  if (mount.source !== "") throw invalidField({ path: `${path}.source`, value: mount.source }, "a tmpfs has no source");
  checkNumber({ path: `${path}.tmpfs_size_bytes`, value: mount.tmpfsSizeBytes }, { min: 0, max: TMPFS_BYTES_MAX });
  checkNumber({ path: `${path}.tmpfs_mode`, value: mount.tmpfsMode ?? 0 }, { min: 0, max: 0o7777 });
  checkList({ path: `${path}.tmpfs_options`, value: mount.tmpfsOptions }, TMPFS_OPTIONS_MAX, (option) => {
    if (!isTmpfsOption(option.value)) throw invalidField(option, "it must be a tmpfs option, such as exec or uid=1000");
  });
}

function checkImage({
  path,
  value: { image, source, target },
}: Field<Pick<Mount, "image" | "source" | "target">>): void {
  if (image === undefined) throw fieldError(`${path}.image`, `mount ${target}: an image mount needs this field`);
  checkText({ path: `${path}.source`, value: source }, PATH_LENGTH_MAX);
  checkSubpath({ path: `${path}.image.subpath`, value: image.subpath }, "image");
  checkText({ path: `${path}.image.local.node`, value: image.local?.node ?? "" }, 255);
  const { digest, files } = image;
  if (!/^sha256:[0-9a-f]{64}$/.test(digest) && (digest !== "" || files !== undefined))
    throw invalidField({ path: `${path}.image.digest`, value: image.digest }, "it must be sha256: and 64 hex digits");
  if (files !== undefined) {
    checkText({ path: `${path}.image.files.path`, value: files.path }, PATH_LENGTH_MAX);
    checkText({ path: `${path}.image.files.content`, value: files.content }, 255);
    checkText({ path: `${path}.image.files.stack`, value: files.stack }, NAME_MAX);
    return;
  }
  try {
    parseImageReference(source);
  } catch (error) {
    throw fieldError(`${path}.source`, `mount ${target}: ${errorText(error)}`);
  }
}

function checkSubpath(field: Field<string>, of: "image" | "volume"): void {
  checkText(field, PATH_LENGTH_MAX);
  if (field.value.startsWith("/") || field.value.split("/").includes(".."))
    throw invalidField(field, `it must be a path in the ${of}, without ".."`);
}

function checkVolume({ path, value: mount }: Field<Mount>): void {
  const { source, target, volumeDriver, volumeOptions, volumeSubpath } = mount;
  checkText({ path: `${path}.source`, value: source }, PATH_LENGTH_MAX);
  checkTemplateField({ path: `${path}.source`, value: source });
  checkMap({ path: `${path}.volume_labels`, value: mount.volumeLabels }, LABELS);
  checkText({ path: `${path}.volume_stack`, value: mount.volumeStack ?? "" }, NAME_MAX);
  checkSubpath({ path: `${path}.volume_subpath`, value: volumeSubpath }, "volume");
  if (source === "" && mount.readOnly)
    throw fieldError(path, `mount ${target}: must not set ReadOnly mode when using anonymous volumes`);
  try {
    // A templated name is checked on the node, after expansion.
    if (source !== "" && !isTemplate(source)) checkVolumeName(source);
    checkVolumeDriver(volumeDriver);
    checkDriverOptions(volumeDriver, volumeOptions);
  } catch (error) {
    throw fieldError(path, `mount ${target}: ${errorText(error)}`);
  }
  const { replaced, restoresExcept, untouched = [] } = mount.filesChange ?? {};
  for (const value of [
    ...untouched,
    ...[mount.keptPaths, replaced, restoresExcept].flatMap((each) => each?.subpaths ?? []),
  ])
    checkText({ path: `${path}.files_change`, value }, PATH_LENGTH_MAX);
  if (mount.filesChange !== undefined && mount.volumeSeed === undefined)
    throw fieldError(path, `mount ${target}: a change to its files needs a seed`);
  if (mount.volumeSeed === undefined) return;
  checkSeed({ path: `${path}.volume_seed`, value: mount.volumeSeed });
  if (source === "" || isTemplate(source) || !hasPlainStorage(mount))
    throw fieldError(
      path,
      `mount ${target}: a volume that is filled from a directory needs a fixed name, and can have no plugin or device`,
    );
}

export function checkSeed({ path, value: image }: Field<MountedImage>): void {
  if (image.files === undefined || image.subpath !== FILES_ENTRY)
    throw fieldError(path, "a seed must be project files");
  checkImage({ path, value: { image, source: image.files.path, target: image.files.path } });
}

function checkPath(field: Field<string>): void {
  checkText(field, PATH_LENGTH_MAX);
  if (!field.value.startsWith("/")) throw invalidField(field, "it must be an absolute path");
  checkTemplateField(field);
  // A ".." could cancel the templated part of the path, which gives each slot its own data.
  if (isTemplate(field.value) && field.value.split("/").includes(".."))
    throw invalidField(field, 'a path with a template must not contain ".."');
}
