// Keeps the table in docs/internals/operations.md equal to the conflict table. UPDATE_GENERATED=1 rewrites it.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { CONFLICTS, type Rule, type StartKind } from "../../../../manager/operations/conflicts.ts";
import { OPERATION_KINDS } from "../../../../proto/model/operation.ts";

const PAGE = new URL("../../../../docs/internals/operations.md", import.meta.url);

function cell(second: StartKind, verdict: Rule["verdict"]): string {
  const firsts = OPERATION_KINDS.filter((first) => CONFLICTS[second][first].verdict === verdict);
  const groups = Map.groupBy(firsts, (first) => {
    const { ifActive, ifShared } = CONFLICTS[second][first];
    return [ifShared && "same", ifActive && "active"].filter(Boolean).join(", ");
  });
  return [...groups].map(([when, kinds]) => kinds.join(", ") + (when && ` (${when})`)).join("; ");
}

test("the documented conflicts are those of the table", () => {
  const rows = [...OPERATION_KINDS, "run-at" as const].map(
    (kind) => `| ${kind} | ${cell(kind, "rejected")} | ${cell(kind, "waits")} | ${cell(kind, "yields")} |`,
  );
  const table = [
    "| Starting | Is rejected during | Waits for | Waits only if automatic |",
    "|---|---|---|---|",
    ...rows,
  ];
  const page = readFileSync(PAGE, "utf8");
  const expected = page.replace(/(?<=<!-- conflicts -->\n).*(?=<!-- end -->)/s, `${table.join("\n")}\n`);
  if (process.env["UPDATE_GENERATED"] === "1") writeFileSync(PAGE, expected);
  else assert.equal(page, expected);
  assert.ok(expected.includes(rows.join("\n")));
});
