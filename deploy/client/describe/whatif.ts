// The words for a prediction's outcomes, which the CLI and the dashboard share.

import { type Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";

export function outcomeName({ outcome }: Impact): "lost" | "degraded" | "recovers" {
  if (outcome === Impact_Outcome.RECOVERS) return "recovers";
  return outcome === Impact_Outcome.DEGRADED ? "degraded" : "lost";
}

/** "quorum", "web", "volume data" */
export function impactSubject({ kind, name }: Impact): string {
  return kind === "service" || kind === name ? name : `${kind} ${name}`;
}
