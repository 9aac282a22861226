// `tsswarm whatif`: prints what the failure of nodes would do, and exits with 1 if anything is lost.

import type { Command } from "commander";
import { sanitizeLine } from "../../proto/base/sanitize.ts";
import type { Scenario } from "../../proto/gen/whatif.ts";
import { table } from "../client/describe/table.ts";
import { impactSubject, outcomeName } from "../client/describe/whatif.ts";
import { type Context, print } from "./context.ts";
import { type Row, printList } from "./format/list.ts";
import { FORMAT_HELP, collect } from "./options.ts";

interface Options {
  readonly down?: readonly string[];
  readonly each?: boolean;
  readonly format?: string;
}

export function addWhatIf(command: Command, context: Context): void {
  command
    .description("Predict what happens if nodes fail")
    .option("--down <list>", "Node that fails, or a constraint that selects nodes", collect)
    .option("--each", "Try each node and each zone on its own")
    .option("--format <format>", FORMAT_HELP)
    .action(async ({ down = [], each = false, format = "table" }: Options) => {
      const control = await context.control();
      const { scenarios } = await control.whatIf({ down, each }, { signal: context.signal });
      const heading = ({ name }: Scenario): string => (each ? `If ${sanitizeLine(name)} fails:\n` : "");
      if (format === "table") print(context, scenarios.map((one) => heading(one) + scenarioText(one)).join("\n"));
      else printList(context, { rows: scenarios.flatMap(rowsOf), columns: [], id: "ID" }, { format });
      if (scenarios.some(({ impacts }) => impacts.map(outcomeName).includes("lost"))) context.exit(1);
    });
}

function scenarioText({ impacts }: Scenario): string {
  if (impacts.length === 0) return "Nothing that works now is affected.\n";
  return table(
    impacts.flatMap((impact) => [
      [outcomeName(impact).toUpperCase(), impactSubject(impact), impact.detail],
      ...(impact.remedy === "" ? [] : [["", "", `Remedy: ${impact.remedy}`]]),
    ]),
  );
}

function rowsOf({ impacts, name }: Scenario): readonly Row[] {
  return impacts.map((impact) => ({
    Scenario: name,
    Outcome: outcomeName(impact),
    Kind: impact.kind,
    ID: impact.objectId,
    Name: impact.name,
    Detail: impact.detail,
    Remedy: impact.remedy,
    TasksBefore: String(impact.tasksBefore),
    TasksSurviving: String(impact.tasksSurviving),
    TasksAfter: String(impact.tasksAfter),
  }));
}
