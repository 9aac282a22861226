// The membership commands of the conformance data: simple, enter-joint and leave-joint, with operations such as v1 l2
// r3 u4 as input. Each prints the resulting membership and every member's progress, or the error.

import { type ChangeOutcome, changedSimply, enterJoint, leaveJoint } from "../../../manager/raft/confchange/change.ts";
import { viewProgress } from "../../../manager/raft/core/view.ts";
import { ProgressTracker } from "../../../manager/raft/tracker/tracker.ts";
import type { Command } from "./datadriven.ts";
import { formatMembership, parseChanges, formatProgress } from "./format.ts";

export class MembershipScenario {
  readonly #tracker = new ProgressTracker({ maxMessages: 10, maxBytes: 0 });
  /** Every command adds one log entry, so that a progress record shows when it was created. */
  #lastIndex = 0;

  run(command: Command): string {
    const outcome = this.#outcome(command);
    this.#lastIndex++;
    if (outcome.kind === "refused") return `${outcome.reason}\n`;
    const tracker = this.#tracker;
    tracker.config = outcome.membership.config;
    tracker.progress = outcome.membership.progress;
    const rows = [...tracker.progress].sort(([a], [b]) => a - b);
    const words = rows.map(([id, progress]) => `${id}: ${formatProgress(viewProgress(progress))}\n`);
    return `${formatMembership(tracker.confState())}\n${words.join("")}`;
  }

  #outcome(command: Command): ChangeOutcome {
    const base = { tracker: this.#tracker, lastIndex: this.#lastIndex };
    const changes = parseChanges(command.input);
    if (typeof changes === "string") return { kind: "refused", reason: changes };
    switch (command.name) {
      case "simple":
        return changedSimply(base, changes);
      case "enter-joint": {
        const wish = command.args.find((arg) => arg.key === "autoleave");
        return enterJoint(base, { changes, autoLeave: wish !== undefined && wish.values[0] !== "false" });
      }
      case "leave-joint":
        return changes.length > 0 ? { kind: "refused", reason: "this command takes no input" } : leaveJoint(base);
      default:
        return { kind: "refused", reason: "unknown command" };
    }
  }
}
