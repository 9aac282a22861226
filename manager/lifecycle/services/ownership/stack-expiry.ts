// Reads, renews and ends a stack's expiry. stacks/plan/expiry.ts decides it for a deploy, and stacks/expiry/ acts on
// it.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { ExpiryState, type NormalizedExpiry, hasExpired } from "../../../../proto/model/service/expiry.ts";
import { DeploymentState, STACK_LABEL, hasEnded } from "../../../../proto/model/service/stack.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../../../mechanisms/volumes/copies.ts";
import { belongsTo } from "./stack-members.ts";

const BUILD_MS = 3_600_000;

export type Requester = Pick<NormalizedExpiry, "author" | "byDeployer" | "stack">;

/** Applies the outcome of the last deploy. One that failed neither forces an expiry on a stack nor shortens one. */
export function expiryOf(view: ReadTx, stack: string): NormalizedExpiry | undefined {
  const [stored] = view.expirations.byStack(stack);
  if (stored === undefined || stored.deploymentId === "") return stored;
  const deployment = view.deployments.get(stored.deploymentId);
  if (deployment !== undefined && !hasEnded(deployment)) return stored;
  const settled = { ...stored, deploymentId: "", lifetimeBeforeMs: undefined };
  if (deployment?.state === DeploymentState.COMPLETE) return settled;
  if (isBeingForced(stored)) return undefined;
  const { lifetimeBeforeMs = stored.lifetimeMs } = stored;
  const lifetimeMs = lifetimeBeforeMs === 0 ? 0 : Math.max(lifetimeBeforeMs, stored.lifetimeMs);
  return { ...settled, lifetimeMs, remainingMs: lifetimeMs };
}

export function putExpiry(tx: WriteTx, stack: string, expiry: NormalizedExpiry | undefined): void {
  const [stored] = tx.expirations.byStack(stack);
  if (stored !== undefined && stored.id !== expiry?.id) tx.expirations.remove(stored.id);
  if (expiry !== undefined) tx.expirations[stored?.id === expiry.id ? "update" : "create"](expiry);
}

export function renewed(expiry: NormalizedExpiry, now: UnixMs): NormalizedExpiry {
  const { lifetimeMs, renewals } = expiry;
  return { ...expiry, remainingMs: lifetimeMs, expiresAtMs: now + lifetimeMs, renewals: renewals + 1 };
}

/**
 * A deploy renews the expiry only after its builds, during which the stack could expire and lose its data. This leaves
 * the stack an hour for them, or its whole lifetime if that is shorter.
 */
export function postponeExpiry(tx: WriteTx, stack: string): void {
  const expiry = expiryOf(tx, stack);
  if (expiry === undefined) return;
  checkNotExpired(expiry);
  const remainingMs = Math.min(expiry.lifetimeMs, BUILD_MS);
  const expiresAtMs = tx.atMs + remainingMs;
  if (remainingMs > 0 && expiresAtMs > expiry.expiresAtMs)
    putExpiry(tx, stack, { ...renewed(expiry, tx.atMs), remainingMs, expiresAtMs });
}

/**
 * `docker stack deploy` writes services one by one, so each such write counts as a deploy. Call it before the write.
 */
export function renewForService(tx: WriteTx, { labels }: NormalizedServiceSpec): void {
  const expiry = expiryOf(tx, labels[STACK_LABEL] ?? "");
  if (expiry === undefined) return;
  checkNotExpired(expiry);
  putExpiry(tx, expiry.stack, hasServices(tx, expiry.stack) ? renewed(expiry, tx.atMs) : undefined);
}

/** Throws FailedPrecondition for a stack without an expiry, or NotFound if it has no services either. */
export function expireNow(tx: WriteTx, { author, byDeployer, stack }: Requester): void {
  const expiry = expiryOf(tx, stack);
  if (expiry === undefined && !hasServices(tx, stack)) throw notFound(`nothing found in stack: ${stack}`);
  if (expiry === undefined || isBeingForced(expiry))
    throw preconditionError(
      `stack ${stack} has no expiry, so nothing was removed: "stack rm ${stack}" removes it and keeps its volumes`,
    );
  if (!hasExpired(expiry))
    putExpiry(tx, stack, { ...expiry, author, byDeployer, deploymentId: "", state: ExpiryState.EXPIRED });
}

export function checkNotExpired(expiry: NormalizedExpiry): void {
  const fix = `wait for that with "stack wait ${expiry.stack}", and deploy again`;
  if (hasExpired(expiry)) throw preconditionError(`stack ${expiry.stack} has expired and is being removed: ${fix}`);
}

/**
 * Whether the stack has services. If not, the next deploy begins a new stack of that name, which inherits no expiry.
 */
export function hasServices(view: ReadTx, stack: string): boolean {
  return deployedServices(view).some(({ spec }) => belongsTo(spec, stack));
}

/** A deployer's `volume restore --as` gives a volume the stack's label, although the stack did not create it. */
export function isRestoredAside(view: ReadTx, { name, restoredFrom }: NormalizedVolumeCopy): boolean {
  return restoredFrom !== undefined && !view.volumes.byName(name).some(isHome);
}

/** Whether the copy was created by a stack that has had its expiry from the start, and so is deleted for good. */
export function skipsTrash(
  expiry: NormalizedExpiry | undefined,
  { createdAtMs = 0, name }: NormalizedVolumeCopy,
): boolean {
  if (expiry === undefined || expiry.sinceMs === 0) return false;
  return createdAtMs >= expiry.sinceMs && !expiry.externalVolumes.includes(name);
}

function isBeingForced({ deploymentId, lifetimeBeforeMs, sinceMs }: NormalizedExpiry): boolean {
  return deploymentId !== "" && sinceMs === 0 && lifetimeBeforeMs === undefined;
}
