// The expiry in a deploy's request and response, and the list of all expiries.

import {
  type DeployOptions,
  type DeployStackResponse,
  type StackExpiry,
  StackSpec,
} from "../../../../proto/gen/stacks.ts";
import { isTransient, readSnapshot } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { sendStack } from "./send.ts";

export interface ExpiryOptions {
  /** Removes the stack with its volumes and images this long after its last deploy. 0 removes the expiry. */
  readonly expiresMs?: number | undefined;
  /** Allows that for an existing stack without an expiry. */
  readonly forceExpiry?: boolean | undefined;
}

export interface ExpiryEvent {
  readonly kind: "expiry";
  readonly name: string;
  /** 0 if the stack no longer expires. */
  readonly expiresMs: number;
}

/** Asks the managers first, so that nothing is built for a stack that may not expire. */
export async function checkedExpiry(
  client: OperationClient,
  { expiresMs, forceExpiry, name }: ExpiryOptions & { readonly name: string },
): Promise<Partial<DeployOptions>> {
  const options = { expiresMs, forceExpiry };
  if ((expiresMs ?? 0) > 0 || forceExpiry === true)
    await sendStack(client, StackSpec.create({ name }), { ...options, dryRun: true }, () => undefined);
  return options;
}

/** Whether the stack is a preview after this deploy. */
export async function willExpire(
  client: OperationClient,
  { expiresMs, name }: ExpiryOptions & { readonly name: string },
): Promise<boolean> {
  if (expiresMs !== undefined) return expiresMs > 0;
  const response = await sendStack(client, StackSpec.create({ name }), { dryRun: true }, () => undefined);
  return (response.expiresMs ?? 0) > 0;
}

/** Call it before each build of a deploy. */
export async function postponeExpiry(client: OperationClient, stack: string): Promise<void> {
  const control = await client.control();
  await control.postponeExpiry({ stack, requestId: "" }, { signal: client.signal }).catch((error: unknown) => {
    // Lifetimes stand still without a leader, and a build needs none.
    if (!isTransient(error)) throw error;
  });
}

export function reportExpiry(
  onProgress: OnProgress<ExpiryEvent>,
  name: string,
  { expiresMs }: DeployStackResponse,
): void {
  if (expiresMs !== undefined) onProgress({ kind: "expiry", name, expiresMs });
}

export async function listExpiries(client: OperationClient): Promise<readonly StackExpiry[]> {
  const objects = await readSnapshot(client, ["expiration"]);
  return objects.flatMap(({ object }) => (object?.$case === "expiration" ? [object.value] : []));
}
