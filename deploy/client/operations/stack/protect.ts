// Protects a stack, or ends its protection.

import type { OperationClient } from "../../operation.ts";

/** Protecting a stack also removes its expiry. Throws NotFound. */
export async function setStackProtection(
  client: OperationClient,
  { isProtected, name }: { readonly name: string; readonly isProtected: boolean },
): Promise<void> {
  const control = await client.control();
  await control.setStackProtection({ stack: name, isProtected }, { signal: client.signal });
}
