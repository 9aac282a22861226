// `tsswarm diff`: shows cluster changes with --since, or a container's changed files like Docker.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { TIMESTAMP_EXAMPLES, printEarliestTimestamp, printTimestamp } from "../../../proto/base/timestamp.ts";
import { compileTemplate } from "../../../proto/base/template.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { ObjectDiff, ObjectEdit } from "../../../proto/gen/past.ts";
import { type ValueOptions, shownChange } from "../../../proto/model/service/hidden-values.ts";
import { tasksText } from "../../client/describe/service/summary.ts";
import { showChangedFiles } from "../container/logs-diff.ts";
import { type Context, printable, warn, writeAll } from "../context.ts";
import type { Period } from "../period.ts";
import { UsageError } from "../usage.ts";
import { gapText } from "./coverage.ts";
import { parsePastTime, printHistoryNotice } from "./source.ts";
import { showValuesOption } from "../options.ts";

interface Flags extends Period, ValueOptions {
  readonly format?: string;
}

export function addDiff(command: Command, context: Context): void {
  command
    .argument("[container]")
    .option("--format <string>", "Format the cluster's changes using a Go template, or 'json'")
    .addOption(showValuesOption())
    .option("--since <string>", `Show what changed in the cluster since a time (${TIMESTAMP_EXAMPLES})`)
    .option("--until <string>", "Compare with this time instead of the present")
    .action((ref: string | undefined, flags: Flags) => {
      if (ref !== undefined && Object.keys(flags).length === 0) return showChangedFiles(context, ref);
      if (ref === undefined && flags.since !== undefined) return showChanges(context, flags.since, flags);
      throw new UsageError(command, "tsswarm: 'tsswarm diff' requires either --since, or a container and no flags", 1);
    });
}

async function showChanges(context: Context, since: string, { format, showValues, until }: Flags): Promise<void> {
  const nowMs = context.now();
  const sinceMs = parsePastTime(since, { name: "since", nowMs });
  const untilMs = until === undefined ? undefined : parsePastTime(until, { name: "until", nowMs });
  const endMs = untilMs ?? nowMs;
  if (endMs < sinceMs)
    throw invalid(`--until (${printTimestamp(endMs)}) is before --since (${printTimestamp(sinceMs)})`);
  const show = formatOf(format);
  const local = await context.local();
  for await (const { objects, source } of local.diffPast({ sinceMs, untilMs }, { signal: context.signal })) {
    if (source !== undefined) {
      const { fromMs = 0, gaps = [] } = source.reach ?? {};
      const period = `from ${sinceMs < fromMs ? printEarliestTimestamp(fromMs) : printTimestamp(sinceMs)} to ${printTimestamp(endMs)}`;
      printHistoryNotice(context, source, `${objects.length === 0 ? "No changes" : "Changes"} ${period}`);
      if (sinceMs < fromMs)
        warn(
          context,
          asWarning("records-missing", `WARNING: history does not reach back to ${printTimestamp(sinceMs)}`),
        );
      for (const gap of gaps.filter((each) => each.toMs > sinceMs && each.fromMs < endMs))
        warn(
          context,
          asWarning(
            "records-missing",
            `WARNING: history has a gap from ${gapText(gap)}: edits made in that period are not listed`,
          ),
        );
    }
    const lines = objects.map((object) => `${show(shownChange(object, { showValues }))}\n`);
    await writeAll(context.stdout, printable(context, lines.join(""), format));
  }
}

function formatOf(format: string | undefined): (object: ObjectDiff) => string {
  if (format === undefined || format === "table") return diffText;
  const render = format === "json" ? JSON.stringify : compileTemplate(format);
  return (object) => render(diffJson(object));
}

function diffText({ change, earlierEdits, edits, fields, name, tasks, type }: ObjectDiff): string {
  const details = [
    ...fields,
    ...(earlierEdits === 0 ? [] : [`(${earlierEdits} earlier: see "tsswarm events")`]),
    ...edits.map(editText),
    ...(tasks === undefined ? [] : [tasksText(tasks)]),
  ];
  return [`${type} ${name}: ${change}`, ...details].map(sanitizeLine).join("\n  ");
}

function editText({ action, atMs, by, paths }: ObjectEdit): string {
  return `${printTimestamp(atMs)} ${action}d${by === "" ? "" : ` by ${by}`}${paths.length === 0 ? "" : `: ${paths.join(", ")}`}`;
}

function diffJson(object: ObjectDiff): Record<string, unknown> {
  const { tasks = { runningBefore: 0, runningAfter: 0, created: 0, failed: 0 } } = object;
  return {
    Type: object.type,
    ID: object.id,
    Name: object.name,
    Change: object.change,
    Fields: object.fields,
    Edits: object.edits.map(({ action, atMs, by, paths }) => ({
      Time: new Date(atMs).toISOString(),
      Action: action,
      By: by,
      Paths: paths,
    })),
    EarlierEdits: object.earlierEdits,
    Tasks: {
      RunningBefore: tasks.runningBefore,
      RunningAfter: tasks.runningAfter,
      Created: tasks.created,
      Failed: tasks.failed,
    },
  };
}
