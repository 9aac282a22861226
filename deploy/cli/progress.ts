// Prints what the progress of all operations has in common.

import type { OnProgress, Warning } from "../client/operation.ts";
import { type Context, print, warn } from "./context.ts";

/** Prints warnings, and passes the other events to `show`. */
export function printing<Event extends { readonly kind: string } = never>(
  context: Context,
  show?: (event: Event) => void,
): OnProgress<Event> {
  const isWarning = (event: Event | Warning): event is Warning => event.kind === "warning";
  return (event) => (isWarning(event) ? warn(context, event.message) : show?.(event));
}

/** As in Docker, interrupting the wait for a stored change is not a failure. Throws any other error again. */
export function leaveInBackground(context: Context, error: unknown, hint: string): void {
  if (!context.signal.aborted) throw error;
  print(context, `Operation continuing in background.\n${hint}`);
}
