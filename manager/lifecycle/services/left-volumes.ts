// Finds the kept anonymous volumes that a stack's new service would start without: those of its own name that a mount
// hides, and those of the service that it probably renames.

import type { Mount } from "../../../proto/gen/specs.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import { uncoveredPaths } from "../../../proto/model/image/volumes.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { declaredMounts, isKeepable, isSlotsOwnVolume } from "../../../proto/model/volume/anonymous.ts";
import { inFirstSlot } from "../../../proto/model/volume/project-volumes.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { keepsAnonymousVolumes } from "../../mechanisms/volumes/anonymous.ts";
import { type KeptVolume, keptVolumesNear } from "../../mechanisms/volumes/kept-names.ts";

type Spec = NormalizedServiceSpec;

interface Stack {
  /** By name, the specs that are still known. */
  readonly earlier: ReadonlyMap<string, Spec>;
  /** The names of the services that the stack goes on with. */
  readonly staying: ReadonlySet<string>;
}

/** Returns one line for each, for a service of which no earlier spec is known. */
export function leftVolumes(view: ReadTx, spec: Spec, { earlier, staying }: Stack): readonly string[] {
  if (isJob(spec) || spec.anonymousVolumes === "discard") return [];
  const { image } = spec.task.container;
  const mounts = declaredMounts(spec.task.container.mounts);
  const homes = view.volumes.byServiceName(spec.name);
  const isCovered = (by: readonly Mount[], path: string): boolean => uncoveredPaths(by, [path]).length === 0;
  // These volumes are homes of the service, so it has run with them, and an earlier deploy made the change.
  const inUse = mounts.filter(({ source }) => homes.some(({ name }) => name === inFirstSlot(source)));
  const named = mounts.filter((mount) => !isKeepable(mount));
  const kept = keptVolumesNear(view, spec);
  const own = kept.filter(({ service }) => service === spec.name);
  const isRenamed = ({ copy, isOfImage, path, service }: KeptVolume): boolean => {
    const before = earlier.get(service)?.task.container.image;
    const isSameImage =
      before === undefined ? isOfImage(image) : repositoryOfImage(before) === repositoryOfImage(image);
    const isAnonymous = !isCovered(
      named.filter((mount) => !isSlotsOwnVolume(mount)),
      path,
    );
    return isSameImage && isAnonymous && ![service, ...copy.homeOf].some((name) => staying.has(name));
  };
  const left =
    own.length > 0 || !keepsAnonymousVolumes(spec)
      ? own.filter(({ path }) => isCovered(named, path))
      : kept.filter(isRenamed);
  return left
    .filter(({ path }) => !isCovered(inUse, path))
    .map(
      ({ copy: { name }, path, service }) =>
        `service ${spec.name}: ${path} starts without the data of ${service === spec.name ? "its earlier tasks" : `service ${service}`}, unless you mount volume ${name} there`,
    );
}
