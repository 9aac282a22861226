// Makes a call fail until its user has agreed that it hides data, ends backups or replicas, or removes backups.

import { SwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";

/** The URL-encoded text must fit into the header of a reason. */
const ENCODED_MAX = 900;

/**
 * Throws FailedPrecondition, with the losses in the field `losses` of its reason. A client asks its user, and repeats
 * the call with that text as `confirmed`. `command` is the CLI command that the message suggests.
 */
export function checkLossesConfirmed(
  lines: readonly string[],
  { command, confirmed }: { readonly command: string; readonly confirmed: string | undefined },
): void {
  const losses = summaryOf(lines);
  if (lines.length === 0 || losses === confirmed) return;
  throw new SwarmError("FailedPrecondition", `${losses}: to confirm this, use "tsswarm ${command} --yes"`, {
    reason: because("protection-ends", { losses }),
  });
}

function summaryOf(lines: readonly string[]): string {
  const all = lines.join("\n");
  let text = all.slice(0, ENCODED_MAX);
  while (new URLSearchParams({ text }).toString().length > ENCODED_MAX) text = text.slice(0, -1);
  return text === all ? all : `${text.toWellFormed()}... (${lines.length} in all)`;
}
