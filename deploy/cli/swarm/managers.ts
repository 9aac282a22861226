// The --managers and --manager-* flags of `swarm update`.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import { ManagerPolicy } from "../../../proto/gen/managers.ts";
import { parseConstraint } from "../../../proto/model/service/constraint.ts";
import { parseIntegerFlag, validatedBy } from "../options.ts";
import { changedList, constraintKey, each } from "./list-flags.ts";

export interface ManagerOptions {
  readonly managers?: string;
  readonly managerConstraintAdd?: readonly string[];
  readonly managerConstraintRm?: readonly string[];
  readonly managerReplaceAfter?: string;
}

export function addManagerFlags(command: Command): Command {
  return command
    .option(
      "--managers <int>",
      "Keep this many managers by promoting workers (3, 5 or 7; 0 turns it off)",
      validatedBy(countOf),
    )
    .option("--manager-constraint-add <list>", "Promote only workers that match", each(parseConstraint))
    .option("--manager-constraint-rm <list>", "Remove a manager constraint", each(parseConstraint))
    .option(
      "--manager-replace-after <duration>",
      "Time before a missing manager is replaced (default 15m)",
      validatedBy(parseDuration),
    );
}

/** Throws InvalidArgument. */
export function changedManagers(stored: ManagerPolicy | undefined, options: ManagerOptions): ManagerPolicy | undefined {
  const { managerConstraintAdd: add, managerConstraintRm: remove, managerReplaceAfter: after, managers } = options;
  const count = managers === undefined ? (stored?.count ?? 0) : countOf(managers);
  const constraints = changedList(stored?.constraints ?? [], {
    noun: "manager constraint",
    add,
    remove,
    keyOf: constraintKey,
  });
  if (count > 0)
    return { count, constraints, replaceAfterMs: after === undefined ? stored?.replaceAfterMs : parseDuration(after) };
  if ((add ?? after) !== undefined) throw invalid("manager replacement is off: turn it on with --managers 3");
  return stored && ManagerPolicy.create();
}

function countOf(text: string): number {
  return parseIntegerFlag(text, { flag: "--managers", min: 0, max: 7 });
}
