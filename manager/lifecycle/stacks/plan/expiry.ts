// Decides the expiry that a stack has after a deploy, and records what the deploy adds to it.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { exhausted, invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import { type DeployOptions, StackExpiry } from "../../../../proto/gen/stacks.ts";
import { tagOfImage } from "../../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { LIFETIME_MS, type NormalizedExpiry } from "../../../../proto/model/service/expiry.ts";
import { STACK_LABEL, withMeta } from "../../../../proto/model/service/stack.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isVolumeItem, restoreFrom } from "../../../mechanisms/trash/items.ts";
import { checkNumber } from "../../../mechanisms/validation/fields.ts";
import {
  type Requester,
  checkNotExpired,
  expiryOf,
  hasServices,
  isRestoredAside,
  renewed,
} from "../../services/ownership/stack-expiry.ts";
import { isProtected } from "../../../mechanisms/calls/protected-stacks.ts";

/** Older builds are left to `image prune`. */
const IMAGES_MAX = 100;
const EXTERNAL_VOLUMES_MAX = 500;
/** A volume's creation time comes from its node's clock, which TLS keeps within this of the leader's. */
const CLOCK_SKEW_MS = 3_600_000;

interface Deploy extends Requester {
  /** The deployment's ID. */
  readonly id: string;
  readonly options: DeployOptions;
  readonly specs: readonly NormalizedServiceSpec[];
}

/** Throws FailedPrecondition if the stack has expired, or if it may not get an expiry. */
export function plannedExpiry(view: ReadTx, deploy: Deploy, now: UnixMs): NormalizedExpiry | undefined {
  const { author, byDeployer, id, options, stack } = deploy;
  const { expiresMs, forceExpiry = false } = options;
  const before = expiryOf(view, stack);
  if (before !== undefined) checkNotExpired(before);
  if (forceExpiry && (expiresMs ?? 0) === 0) throw invalid("--force-expiry needs --expires with a duration");
  if (expiresMs === 0 || (expiresMs === undefined && (before === undefined || !hasServices(view, stack))))
    return undefined;
  if (isProtected(view, stack))
    throw preconditionError(
      `stack ${stack} is protected, so it cannot expire: choose another name, or first run "tsswarm stack unprotect ${stack}"`,
    );
  if (expiresMs !== undefined) checkNumber({ path: "expires_ms", value: expiresMs }, LIFETIME_MS);
  const expiry = {
    ...(before ?? firstExpiry(view, deploy, now)),
    ...(expiresMs !== undefined && { lifetimeMs: expiresMs, author, byDeployer }),
    deploymentId: id,
    lifetimeBeforeMs: before?.lifetimeMs,
  };
  return renewed(withContents(expiry, deploy), now);
}

function firstExpiry(view: ReadTx, { id, options, stack }: Deploy, now: UnixMs): NormalizedExpiry {
  // A record from before 0.4.0 lacks the label until its node reports again.
  const mayBeOwn = (copy: NormalizedVolumeCopy): boolean =>
    copy.stack === undefined
      ? !copy.shared && !isOnHost(copy) && copy.hasData && copy.name.startsWith(`${stack}_`)
      : copy.stack === stack;
  const copies = view.volumes.all().filter((copy) => copy.expiryId === undefined && mayBeOwn(copy));
  // What comes from the trash must not leave again through a stack that has none.
  const returning = view.trashItems
    .byStack(stack)
    .flatMap((item) => (isVolumeItem(item) && restoreFrom(view, item)?.volume) || []);
  const externalVolumes = [
    ...copies.filter((copy) => isRestoredAside(view, copy)).map(({ name }) => name),
    ...returning,
  ];
  const volume = copies.find(({ name }) => !externalVolumes.includes(name));
  const found = hasServices(view, stack) ? "exists" : volume && `still has volume ${volume.name}`;
  if (found !== undefined && options.forceExpiry !== true)
    throw preconditionError(
      `stack ${stack} ${found} and has no expiry: --expires would schedule its data for deletion, so choose another name, or add --force-expiry`,
    );
  const sinceMs = found === undefined ? Math.max(1, now - CLOCK_SKEW_MS) : 0;
  return withMeta({ ...StackExpiry.create({ id: `${id}-expiry`, stack, sinceMs }), externalVolumes });
}

function withContents(expiry: NormalizedExpiry, { options, specs, stack }: Deploy): NormalizedExpiry {
  const containers = specs.map(({ task }) => task.container);
  const external = containers
    .flatMap(({ mounts }) => mounts)
    .filter(
      ({ source, type, volumeLabels }) =>
        type === Mount_Type.VOLUME && source !== "" && volumeLabels[STACK_LABEL] !== stack,
    );
  const externalVolumes = [...new Set([...expiry.externalVolumes, ...external.map(({ source }) => source)])];
  if (externalVolumes.length > EXTERNAL_VOLUMES_MAX)
    throw exhausted(`an expiring stack can use at most ${EXTERNAL_VOLUMES_MAX} external volumes`);
  const tags = new Set(options.builtImages.map(tagOfImage));
  const built = containers.flatMap((container) => {
    const [tag, digest] = [tagOfImage(container.image), imageDigestOf(container)];
    return tag !== undefined && digest !== undefined && tags.has(tag) ? [{ tag, digest }] : [];
  });
  const images = new Map([...built, ...expiry.images].map((image) => [`${image.tag}@${image.digest}`, image]));
  return { ...expiry, externalVolumes, images: [...images.values()].slice(0, IMAGES_MAX) };
}
