// Finds the kinds of limits that this host's cgroups cannot enforce.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { LIMIT_KINDS, type LimitKind } from "../../proto/base/limit-kinds.ts";
import { detectCgroups } from "./cgroup.ts";
import { childCgroups, readControl } from "./files.ts";
import type { CgroupLayout } from "./types.ts";

/** A host without swap space keeps any swap limit. */
export function missingLimits(
  layout: CgroupLayout = detectCgroups(),
  hasSwap: boolean = hasSwapSpace(),
): readonly LimitKind[] {
  const root = layout.version === "v2" ? layout.v2 : undefined;
  const controllers =
    root === undefined ? [...layout.v1.keys()] : (readControl(root, "cgroup.controllers") ?? "").split(" ");
  return LIMIT_KINDS.filter((kind) =>
    kind === "swap" ? hasSwap && lacksSwapAccounting(layout) : !controllers.includes(kind),
  );
}

function lacksSwapAccounting({ v1, v2, version }: CgroupLayout): boolean {
  const memory = v1.get("memory");
  if (memory !== undefined) return !existsSync(join(memory, "memory.memsw.limit_in_bytes"));
  if (version !== "v2" || v2 === undefined) return false;
  // The host's root cgroup has neither file.
  const limited = ["", ...childCgroups(v2)].find((name) => existsSync(join(v2, name, "memory.max")));
  return limited !== undefined && !existsSync(join(v2, limited, "memory.swap.max"));
}

function hasSwapSpace(): boolean {
  // The first line is a header.
  return readControl("/proc", "swaps")?.includes("\n") === true;
}
