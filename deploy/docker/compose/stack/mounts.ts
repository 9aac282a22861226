// Converts a service's `volumes` and `tmpfs` to mounts. The deploy does not create named volumes: the mount carries the
// driver options and labels, and each node creates the volume when a task first needs it.

import { posix } from "node:path";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount, Mount_Type, MountedImage } from "../../../../proto/gen/specs.ts";
import { isTmpfsOption, parseTmpfs } from "../../../../proto/model/volume/tmpfs.ts";
import { checkDriverOptions, checkVolumeDriver } from "../../../../proto/model/volume/drivers.ts";
import { type SourceLocation, own, locationOf, errorAt, withErrorContext } from "../location.ts";
import type { Service, ServiceMount } from "../types.ts";
import { type StackScope, choice, convertEach, fullName, warnIgnored, createMessage, stackLabels } from "./scope.ts";
import { driverOptionsOf } from "./failover.ts";

const TYPES = { bind: Mount_Type.BIND, volume: Mount_Type.VOLUME, tmpfs: Mount_Type.TMPFS, image: Mount_Type.IMAGE };
/** Options that every tmpfs has anyway. Earlier releases did not store them, so storing them would replace tasks. */
const DEFAULT_TMPFS_OPTIONS: readonly string[] = ["noexec", "nosuid", "nodev"];

export function mountsOf(service: Service, scope: StackScope): readonly Mount[] {
  const mounts = convertEach(scope, service.volumes ?? [], (each) => mountOf(each, scope));
  const at = locationOf(service, "tmpfs");
  const inMemory = convertEach(scope, service.tmpfs ?? [], (each) =>
    withErrorContext(at, `tmpfs ${each}`, () => tmpfsOf(each, at, scope)),
  );
  // Docker ignores `tmpfs`, so files written for it often repeat the mount under `volumes`.
  const targets = new Set(mounts.map(({ target }) => target));
  return [...mounts, ...inMemory.filter(({ target }) => !targets.has(target))];
}

function mountOf(mount: ServiceMount, scope: StackScope): Mount {
  const { source = "", target = "", bind = {}, volume = {}, tmpfs = {} } = mount;
  const type = choice(mount, "type", TYPES) ?? Mount_Type.VOLUME;
  const isBind = type === Mount_Type.BIND;
  for (const path of isBind ? [source, target] : [target])
    if (!path.startsWith("/"))
      throw errorAt(locationOf(mount), `invalid mount: "${path}" is not an absolute Linux path`);
  return createMessage(Mount, {
    type,
    source: isBind ? withoutDots(source) : source,
    target: withoutDots(target),
    readOnly: mount.read_only,
    bindPropagation: bind.propagation,
    bindCreateSrc: bind.create_host_path,
    bindNonRecursive: bind.recursive === "disabled",
    bindReadOnlyNonRecursive: bind.recursive === "writable" && mount.read_only,
    image: type === Mount_Type.IMAGE ? MountedImage.create({ subpath: mount.image?.subpath ?? "" }) : undefined,
    volumeNoCopy: volume.nocopy,
    volumeSubpath: volume.subpath,
    volumeLabels: volume.labels,
    tmpfsSizeBytes: tmpfs.size,
    tmpfsMode: tmpfs.mode,
    ...(type === Mount_Type.VOLUME && source !== "" ? namedVolume(mount, scope) : {}),
  });
}

/** Normalizes paths such as "${PWD}/../data". */
function withoutDots(path: string): string {
  return path.includes("/..") ? posix.normalize(path) : path;
}

function namedVolume({ source: key = "", volume }: ServiceMount, scope: StackScope): Partial<Mount> {
  const declared = own(scope.model.volumes, key) ?? {};
  const source = fullName(scope, key, declared);
  if (declared.external === true) return { source };
  const { driver: volumeDriver = "" } = declared;
  const volumeOptions = driverOptionsOf(declared, scope);
  withErrorContext(locationOf(declared, "driver"), `volume ${key}`, () => checkVolumeDriver(volumeDriver));
  withErrorContext(locationOf(declared, "driver_opts"), `volume ${key}`, () =>
    checkDriverOptions(volumeDriver, volumeOptions),
  );
  warnIgnored(scope, declared, { "x-cluster-spec": "volumes are local to each node" });
  return {
    source,
    volumeDriver,
    volumeOptions,
    volumeLabels: stackLabels(scope, { ...declared.labels, ...volume?.labels }),
  };
}

/** Parses "/run:size=64m,mode=700,exec". */
function tmpfsOf(written: string, at: SourceLocation | undefined, { notes }: StackScope): Mount {
  const [target = "", options = ""] = written.split(/:(.*)/s);
  const mount = parseTmpfs({ target, options });
  for (const option of mount.tmpfsOptions.filter((each) => !isTmpfsOption(each)))
    notes.add(
      at,
      asWarning(
        "compose-hint-ignored",
        `tmpfs option ${option} is ignored: it is not a valid mount option for a tmpfs`,
      ),
    );
  const isDefault = (option: string): boolean =>
    DEFAULT_TMPFS_OPTIONS.includes(option) && !mount.tmpfsOptions.includes(option.slice("no".length));
  return { ...mount, tmpfsOptions: mount.tmpfsOptions.filter((option) => isTmpfsOption(option) && !isDefault(option)) };
}
