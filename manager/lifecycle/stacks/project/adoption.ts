// Compares a project with a stack, to tell whether the stack was deployed from it.

import { cleanPath, isWithin } from "../../../../proto/base/path.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { ServiceOutline } from "../../../../proto/gen/stack-projects.ts";
import { repositoryOfImage } from "../../../../proto/model/image/reference.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { NODE_PATH } from "../../../../proto/model/service/project-identity.ts";
import { isKeptVolume } from "../../../../proto/model/volume/anonymous.ts";
import { declaredCopy } from "../../../../proto/model/volume/kept-copies.ts";
import { directoryOfVolume, fileOfVolume, isKeptAnonymous } from "../../../../proto/model/volume/project-volumes.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { removedSpecs } from "../../services/data-changes.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { isChanging, volumesOf } from "./record.ts";

const NAMES_MAX = 3;

/** Describes the first difference. Returns undefined if there is none, or if the stack has nothing to lose. */
export function differenceFrom(view: ReadTx, stack: string, outlines: readonly ServiceOutline[]): string | undefined {
  const live = deployedServices(view).flatMap(({ spec }) => (belongsTo(spec, stack) ? [spec] : []));
  const isRemoved = live.length === 0;
  const volumes = isRemoved ? volumesOf(view, stack) : [];
  if (isRemoved && volumes.length === 0) return isChanging(view, stack) ? "it is being deployed or removed" : undefined;
  const specs = isRemoved ? removedSpecs(view, stack) : live;
  if (specs.length === 0) return `only its volumes are left (${shortList(volumes, NAMES_MAX)})`;
  if (outlines.length === 0) return "no services could be read from this project's files";
  const names = new Set(specs.map(({ name }) => name));
  const added = outlines.find(({ isDisabled, name }) => !isDisabled && !names.has(name));
  if (added !== undefined) return `it has no service ${added.name}`;
  const byName = new Map(outlines.map((outline) => [outline.name, outline]));
  for (const spec of specs) {
    const outline = byName.get(spec.name);
    if (outline === undefined) return `this project lacks its service ${spec.name}`;
    const { image } = spec.task.container;
    // A deploy often changes a tag, so only the repositories count.
    if ((repositoryOfImage(image) ?? image) !== (repositoryOfImage(outline.image) ?? outline.image))
      return `its service ${spec.name} has the image ${image}`;
    const target = differingTarget(spec, outline, { isRemoved, stack });
    if (target !== undefined) return `the mounts of its service ${spec.name} differ at ${target}`;
  }
  return undefined;
}

function differingTarget(
  { task }: NormalizedServiceSpec,
  { hasVolumesFrom, mounts }: ServiceOutline,
  { isRemoved, stack }: { readonly isRemoved: boolean; readonly stack: string },
): string | undefined {
  const declared = new Map(Object.entries(mounts));
  const stored = new Map(
    task.container.mounts.flatMap((mount) => {
      const source = sourceOf(declaredCopy(mount), stack);
      return source === undefined ? [] : [[cleanPath(mount.target), source] as const];
    }),
  );
  for (const [target, source] of stored) {
    // A writable directory inside a bound one gets a mount of its own.
    const isNested = source.startsWith(".") && declared.keys().some((outer) => isWithin(target, outer));
    if (declared.has(target) ? declared.get(target) !== source : !hasVolumesFrom && !isNested) return target;
  }
  // A removal records only the mounts that hold data.
  return isRemoved ? undefined : declared.keys().find((target) => !stored.has(target));
}

/** As in ServiceOutline.mounts. Undefined for mounts that say nothing about the project, such as an image's VOLUME. */
function sourceOf(mount: Mount, stack: string): string | undefined {
  const { image, source: name, type, volumeSubpath } = mount;
  if (type === Mount_Type.BIND) return NODE_PATH;
  if (type === Mount_Type.IMAGE) return image?.files?.path;
  if (type !== Mount_Type.VOLUME || name === "" || isKeptVolume(mount) || isKeptAnonymous({ name, stack }))
    return undefined;
  const directory = directoryOfVolume({ name, stack });
  if (directory === undefined) return fileOfVolume({ name, stack }) ?? name;
  return volumeSubpath === "" ? directory : `${directory}/${volumeSubpath}`;
}
