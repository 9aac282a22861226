// Computes how far each home may grow by itself: as far as its services' mounts and its owners' quotas allow. Read-only.
// Invariant: a limit rises only into the part of a quota that no other volume has been given.

import { sum } from "../../../proto/base/arrays.ts";
import { UserRole } from "../../../proto/gen/users.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { roundedDown } from "../../../proto/model/volume/auto-size.ts";
import { isPrimary, requestedBy } from "../../../proto/model/volume/replica-health.ts";
import { CAPACITY_BYTES_MAX, type SizedOptions, sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { quotaScopeOf } from "../../lifecycle/users/quotas/scope.ts";
import { volumeTotal } from "../../lifecycle/users/quotas/total.ts";
import { isAdmitted } from "../../mechanisms/volumes/admission.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { whyBlocked } from "../../mechanisms/volumes/epochs/blocked.ts";
import { desiredOptionsOf, mountsWithoutHome, servicesOn } from "../../mechanisms/volumes/replicas/desired.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface GrowthLimit {
  readonly home: NormalizedVolumeCopy;
  /** 0 if the volume must keep its size. */
  readonly limitBytes: number;
}

export function growthLimitsOf(view: ReadTx): readonly GrowthLimit[] {
  const deployers = view.users.all().filter(({ spec }) => spec.role === UserRole.DEPLOYER);
  const limits = view.volumes
    .all()
    .filter((copy) => sizeOf(copy) > 0 && isPrimary(copy) && !copy.missing && whyBlocked(view, copy) === undefined)
    .filter(({ nodeId }) => view.nodes.get(nodeId) !== undefined)
    .map((home) => ({ home, limitBytes: requestedLimitOf(view, home, deployers) }));
  const growing = limits.flatMap(({ home, limitBytes }) => (limitBytes > 0 ? home : []));
  const shares = deployers.map((user) => quotaSharesOf(view, user, growing));
  return limits.map(({ home, limitBytes }) => {
    const least = Math.min(limitBytes, ...shares.map((each) => each.get(home.id) ?? Infinity));
    return { home, limitBytes: limitBytes === 0 ? 0 : Math.max(sizeOf(home), least) };
  });
}

/** A size that any of the services states is a limit. If none has a size in its mount, the volume's options apply. */
function requestedLimitOf(view: ReadTx, home: NormalizedVolumeCopy, deployers: readonly NormalizedUser[]): number {
  const requested = isHome(home)
    ? servicesOn(view, home).flatMap((service) => requestedBy(service, home))
    : requestedPerNode(view, home);
  if (requested.length > 0) return Math.min(...requested.map(({ growthLimitBytes = 0 }) => growthLimitBytes));
  const storedBytes = home.disk?.growthLimitBytes ?? 0;
  // The stored limit of a deployer's volume is only its last share of the quota.
  return storedBytes > 0 && deployers.some((user) => ownsStack(user, home.stack)) ? CAPACITY_BYTES_MAX : storedBytes;
}

/** The options for a copy that is no home, because its service has one on each node. */
function requestedPerNode(view: ReadTx, copy: NormalizedVolumeCopy): readonly SizedOptions[] {
  return view.services
    .byVolume(copy.name)
    .filter((service) => !service.pendingDelete && isAdmitted(view, service, copy))
    .flatMap(mountsWithoutHome)
    .flatMap((mount) => (mount.source === copy.name ? (sizedOptionsOf(mount) ?? []) : []));
}

/**
 * Divides what is left of the user's quota equally among their volumes. It is divided again after each growth, so one
 * volume can use nearly all of it. The keys are the IDs of the homes.
 */
function quotaSharesOf(
  view: ReadTx,
  user: NormalizedUser,
  growing: readonly NormalizedVolumeCopy[],
): ReadonlyMap<string, number> {
  const { volumeBytes } = user.spec.limits;
  const homes = growing.filter(({ stack }) => ownsStack(user, stack));
  if (volumeBytes === undefined || homes.length === 0) return new Map();
  const freeBytes = Math.max(0, volumeBytes - volumeTotal(quotaScopeOf(view, user)));
  const shareBytes = freeBytes / homes.length;
  const parts = homes.map((home) => {
    const copies = Math.max(desiredOptionsOf(view, home)?.replicas ?? 1, view.volumes.byName(home.name).length);
    const givenBytes = Math.max(0, (home.disk?.growthLimitBytes ?? 0) - sizeOf(home)) * copies;
    // A node that is down cannot give anything back, and must not keep the other volumes from growing.
    const heldBytes = isDown(view.nodes.get(home.nodeId)) ? Math.min(givenBytes, shareBytes) : givenBytes;
    return { home, copies, heldBytes };
  });
  const unheldBytes = freeBytes - sum(parts.map(({ heldBytes }) => heldBytes));
  return new Map(
    parts.map(({ copies, heldBytes, home }) => {
      const bytes = Math.min(shareBytes, heldBytes + Math.max(0, unheldBytes));
      return [home.id, sizeOf(home) + roundedDown(bytes / copies)];
    }),
  );
}

function sizeOf({ disk }: NormalizedVolumeCopy): number {
  return disk?.capacityBytes ?? 0;
}
