// `--cap-add` and `--cap-drop`. In an update, each also undoes an earlier use of the other, as in Docker.

import type { Command } from "commander";
import type { NormalizedTaskSpec } from "../../../../proto/model/objects.ts";
import { collect } from "../../options.ts";

type Capabilities = Pick<NormalizedTaskSpec["container"], "capabilityAdd" | "capabilityDrop">;

/** Clears the list of added or dropped capabilities. */
const RESET = "RESET";
const ALL = "ALL";

export function addCapabilityFlags(command: Command): Command {
  return command
    .option("--cap-add <list>", "Add Linux capabilities", collect)
    .option("--cap-drop <list>", "Drop Linux capabilities", collect);
}

/** A capability that is both added and dropped is added. */
export function changedCapabilities(
  before: Capabilities,
  change: { readonly add: readonly string[]; readonly drop: readonly string[] },
): Capabilities {
  const add = change.add.map(fullName);
  const drop = change.drop.map(fullName).filter((name) => name === RESET || !add.includes(name));
  if (add.length === 0 && drop.length === 0) return before;
  const merged = (
    old: readonly string[],
    { more, less }: { readonly more: readonly string[]; readonly less: readonly string[] },
  ): readonly string[] => {
    const kept = more.includes(RESET) ? [] : old.map(fullName).filter((name) => !less.includes(name));
    return [...new Set([...kept, ...more])].filter((name) => name !== RESET).sort();
  };
  return {
    capabilityAdd: merged(before.capabilityAdd, { more: add, less: drop }),
    capabilityDrop: merged(before.capabilityDrop, { more: drop, less: add }),
  };
}

/** Turns "net_admin" into "CAP_NET_ADMIN". */
function fullName(text: string): string {
  const name = text.trim().toUpperCase();
  return [ALL, RESET].includes(name) || name.startsWith("CAP_") ? name : `CAP_${name}`;
}
