// Decides what takes the place of each of a service's mounts in a `service run --at`.
// Invariant: the result names no volume and has no writable bind mount, so nothing in it leads to the real data.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import { shellWord } from "../../../../proto/base/shell.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { isPrivateCopy } from "../../../../proto/model/image/project-files.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { SCRATCH_LABEL } from "../../../../proto/model/service/one-off.ts";
import { isNamedAnonymous } from "../../../../proto/model/volume/anonymous.ts";
import { isBoundFile } from "../../../../proto/model/volume/bound-file.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { isSystemPath, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { type RunMounts, firstSlotSource } from "../mounts.ts";

/** A read-only mount does not keep a program from connecting to a socket. */
const MAY_HAVE_SOCKETS = /\.sock(et)?$|^\/((var\/)?run(?!\/media)|dev|proc)(\/|$)|^\/(tmp|var)?$/;

export interface CopiedVolume {
  readonly volume: string;
  readonly mount: Mount;
  /** Whether the run can do without a copy, because the volume probably does not hold the service's data. */
  readonly isOptional: boolean;
}

interface Replacement {
  readonly mount?: Mount;
  readonly note?: string;
}

/** The volumes to copy. Throws unless every other mount can be replaced. */
export function copiedVolumes(service: NormalizedService, emptyPaths: readonly string[]): readonly CopiedVolume[] {
  const { mounts } = service.spec.task.container;
  const unknown = emptyPaths.find((path) => !mounts.some((mount) => isAmong(mount, [path])));
  if (unknown !== undefined)
    throw invalid(`invalid value "${unknown}" for --empty: service ${service.spec.name} has no mount at that path`);
  const volumes = mounts.flatMap((mount) => {
    const kind = storageKindOf(mount);
    if (kind === "none" || isAmong(mount, emptyPaths) || (mount.type === Mount_Type.BIND && mount.readOnly)) return [];
    const volume = firstSlotSource(service, mount);
    const isOptional =
      sizedOptionsOf(mount) === undefined && (isNamedAnonymous(mount) || mount.volumeSeed !== undefined);
    if (kind === "local") return { volume, mount, isOptional };
    const title = mount.type === Mount_Type.BIND ? "bind mount" : "volume";
    throw preconditionError(
      `${title} ${volume} is stored outside the cluster's volumes, so it has no snapshots or backups: ${emptyAdvice(mount)}`,
    );
  });
  // A volume may be mounted twice.
  return [...new Map(volumes.map((each) => [each.volume, each])).values()];
}

export function emptyAdvice({ target }: Mount): string {
  return `to run without its files, add --empty ${shellWord(target)}`;
}

/** `copyIds` has the ID of each volume's copy. */
export function scratchMounts(
  service: NormalizedService,
  { copyIds, emptyPaths }: { readonly copyIds: ReadonlyMap<string, string>; readonly emptyPaths: readonly string[] },
): RunMounts {
  const replacements = service.spec.task.container.mounts.map((mount): Replacement => {
    const source = firstSlotSource(service, mount);
    if (isAmong(mount, emptyPaths)) return { mount: emptyAt(mount) };
    if (mount.type === Mount_Type.BIND) return bindReplacement({ ...mount, source });
    if (mount.type !== Mount_Type.VOLUME) return { mount: isPrivateCopy(mount) ? { ...mount, readOnly: true } : mount };
    const id = copyIds.get(source);
    if (id === undefined) return volumeReplacement({ ...mount, source });
    return { mount: { ...emptyAt(mount), volumeSubpath: mount.volumeSubpath, volumeLabels: { [SCRATCH_LABEL]: id } } };
  });
  return {
    mounts: replacements.flatMap(({ mount }) => mount ?? []),
    claims: [],
    notes: replacements.flatMap(({ note }): WarningText[] =>
      note === undefined ? [] : [asWarning("scratch-mount", note)],
    ),
  };
}

function bindReplacement(mount: Mount): Replacement {
  const { readOnly, source } = mount;
  if (isSystemPath(source) ? MAY_HAVE_SOCKETS.test(cleanPath(source)) : !readOnly)
    return { note: `bind mount ${source} is left out, because it could reach the real service` };
  return { mount: { ...mount, readOnly: true, volumeSingleCopy: undefined } };
}

/** For a volume without a copy. */
function volumeReplacement(mount: Mount): Replacement {
  const { source, target, volumeSeed: seed, volumeSubpath } = mount;
  if (seed === undefined) {
    const note = `volume ${source} has no backup from that time, so ${target} starts with the image's files`;
    return { mount: emptyAt(mount), ...(storageKindOf(mount) !== "none" && { note }) };
  }
  const subpath = isBoundFile(mount) || volumeSubpath === "" ? seed.subpath : `${seed.subpath}/${volumeSubpath}`;
  const image = { ...seed, subpath };
  return {
    mount: Mount.create({ type: Mount_Type.IMAGE, source: seed.files?.path ?? "", target, readOnly: true, image }),
    note: `volume ${source} has no backup from that time, so ${target} has the project's files, read-only`,
  };
}

function emptyAt({ target, volumeNoCopy }: Mount): Mount {
  return Mount.create({ type: Mount_Type.VOLUME, target, volumeNoCopy });
}

function isAmong({ target }: Mount, paths: readonly string[]): boolean {
  return paths.some((path) => cleanPath(path) === cleanPath(target));
}
