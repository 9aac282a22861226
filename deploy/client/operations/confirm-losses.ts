// Repeats a call that would hide data, end backups or replicas, or remove backups, once the user has agreed to that.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { reasonFields } from "../../../proto/base/reason.ts";

export interface Confirmable {
  /** Asked before data is hidden or loses backups or replicas, and throws to refuse. Without it, such a change fails. */
  readonly confirm?: ((question: string) => Promise<void>) | undefined;
}

/** For taking back a creation, which ends only the protection that the creation added. */
export const UNDOING: Confirmable = { confirm: () => Promise.resolve() };

export async function confirmingLosses<T>(
  { confirm }: Confirmable,
  send: (confirmedLosses: string | undefined) => Promise<T>,
): Promise<T> {
  try {
    return await send(undefined);
  } catch (error) {
    const losses = isSwarmError(error) ? reasonFields(error.reason, "protection-ends")?.losses : undefined;
    if (losses === undefined || confirm === undefined) throw error;
    await confirm(`This changes where data is stored, or how data or a route is protected:\n${losses}`);
    return send(losses);
  }
}
