// Lists releases, and describes them for the CLI and the dashboard.

import type { Release } from "../../../proto/gen/releases.ts";
import { Outcome } from "../../../proto/model/service/stack-versions.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { OperationClient } from "../operation.ts";

export type OutcomeText = "deploying" | "complete" | "rolled back" | "cancelled" | "failed";

const COMMIT_LENGTH = 7;
const OUTCOMES: Readonly<Partial<Record<Outcome, OutcomeText>>> = {
  [Outcome.DEPLOYING]: "deploying",
  [Outcome.COMPLETE]: "complete",
  [Outcome.ROLLED_BACK]: "rolled back",
  [Outcome.CANCELLED]: "cancelled",
};

/** Newest first. Without a name, each stack's running release, and its newest if that is another. */
export async function listReleases(
  client: Pick<OperationClient, "control" | "signal">,
  { name = "", withSnapshots = false }: { readonly name?: string | undefined; readonly withSnapshots?: boolean } = {},
): Promise<readonly Release[]> {
  const control = await client.control();
  return (await collectPages(control.listReleases({ stack: name, withSnapshots }, { signal: client.signal }))).releases;
}

export function outcomeText(outcome: Outcome): OutcomeText {
  return OUTCOMES[outcome] ?? "failed";
}

export function releaseStatus({ isRunning, outcome, revertedBy }: Release): string {
  if (revertedBy > 0) return `undone by ${revertedBy}`;
  if (outcome === Outcome.ROLLED_BACK) return "failed, rolled back";
  return isRunning && outcome === Outcome.COMPLETE ? "running" : outcomeText(outcome);
}

/** Ends in "-dirty" if the work tree had other changes, as in `git describe`. */
export function commitText({ note }: Release): string {
  return `${note?.commit.slice(0, COMMIT_LENGTH) ?? ""}${note?.isDirty === true ? "-dirty" : ""}`;
}
