// Finds the settings of a stack's service that releases before 0.3.0 ignored.

import type { ContainerSpec, Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import type { Allowance } from "../../../proto/model/service/privileges.ts";

type Container = NormalizedTaskSpec["container"];

export interface NewerSetting {
  readonly allowance: Allowance;
  readonly title: string;
  /** Whether the deployed service has such a setting. Undefined if the service or the mount is new. */
  readonly isApplied: boolean | undefined;
  readonly without: (container: Container) => Container;
}

export function newerSettings(requested: ContainerSpec, deployed: ContainerSpec | undefined): readonly NewerSetting[] {
  const shm: NewerSetting = {
    allowance: "shm_size",
    title: "shm_size",
    isApplied: deployed === undefined ? undefined : deployed.shmBytes > 0,
    without: (container) => ({ ...container, shmBytes: 0 }),
  };
  const ofMounts = requested.mounts.filter(hasOptions).map((mount) => mountOptions(mount, deployed));
  return requested.shmBytes > 0 ? [shm, ...ofMounts] : ofMounts;
}

function mountOptions({ target, type }: Mount, deployed: ContainerSpec | undefined): NewerSetting {
  const isSame = (mount: Mount): boolean => mount.target === target && mount.type === type;
  const plain = (mount: Mount): Mount =>
    isSame(mount) ? { ...mount, tmpfsOptions: [], bindReadOnlyNonRecursive: false } : mount;
  const had = deployed?.mounts.find(isSame);
  return {
    allowance: "mount_options",
    title: `an option of mount ${target}`,
    isApplied: had === undefined ? undefined : hasOptions(had),
    without: (container) => ({ ...container, mounts: container.mounts.map(plain) }),
  };
}

function hasOptions({ bindReadOnlyNonRecursive, tmpfsOptions }: Mount): boolean {
  return bindReadOnlyNonRecursive || tmpfsOptions.length > 0;
}
