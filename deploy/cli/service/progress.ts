// Prints the progress of a change to a service: Docker's progress bars on a terminal, and one line per change otherwise.

import { sanitizeText } from "../../../proto/base/sanitize.ts";
import type { OnProgress } from "../../client/operation.ts";
import type { ServiceProgress } from "../../client/operations/service/change.ts";
import { progressLines } from "../../client/operations/service/progress/lines.ts";
import type { SlotProgress } from "../../client/operations/service/progress/view.ts";
import { type Context, print, warn } from "../context.ts";
import { Screen } from "../screen.ts";

const BAR_WIDTH = 50;

/** Prints `ref`, or else the service's ID, once the change is stored. Ctrl-C during a wait is not a failure. */
export async function showProgress(
  context: Context,
  { quiet = false, ref }: { readonly quiet?: boolean | undefined; readonly ref?: string },
  operation: (onProgress: OnProgress<ServiceProgress>) => Promise<unknown>,
): Promise<void> {
  const screen = new Screen(context);
  let checkWith: string | undefined;
  try {
    await operation((event) => {
      if (event.kind !== "tasks") screen.end();
      if (event.kind === "warning") warn(context, event.message);
      else if (event.kind === "image-kept") context.exit(1);
      else if (event.kind === "accepted") print(context, ref ?? event.service.id);
      else if (event.kind === "converging") checkWith = `service ps ${event.serviceId}`;
      else if (event.kind === "routing") checkWith = "route ls";
      else if (quiet) return;
      else if (event.kind === "tasks") screen.show(progressLines(event, barLine));
      else for (const line of progressLines(event)) print(context, sanitizeText(line));
    });
  } catch (error) {
    if (!context.signal.aborted || checkWith === undefined) throw error;
    print(context, `Operation continuing in background.\nUse \`tsswarm ${checkWith}\` to check progress.`);
  }
}

function barLine(slot: SlotProgress): string {
  const label = `${slot.label}: ${slot.text.padEnd(9)}`;
  if (slot.done === 0) return label.trimEnd();
  const filled = Math.round(slot.done * BAR_WIDTH);
  return `${label} [${"=".repeat(filled)}>${" ".repeat(BAR_WIDTH - filled)}]`;
}
