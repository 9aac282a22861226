// `tsswarm events`: prints the daemon's events, one per line.

import type { Command } from "commander";
import { TIMESTAMP_EXAMPLES, printTimestamp } from "../../../proto/base/timestamp.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { compileTemplate } from "../../../proto/base/template.ts";
import { labeled, reworded } from "../../../proto/base/warning.ts";
import type { EventMessage } from "../../docker/json/responses.ts";
import { type Context, printable, warn, writeAll } from "../context.ts";
import { type Period, periodQuery } from "../period.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { collectFilter, filtersOf } from "../options.ts";

/** Docker's templates and its JSON use different names for these fields. */
const GO_NAMES = { ID: "id", Status: "status", From: "from", Scope: "scope", Time: "time", TimeNano: "timeNano" };

export function addEvents(command: Command, context: Context): void {
  command
    .description("Show live and past events")
    .option(
      "-f, --filter <filter>",
      "Filter events (service, task, node, stack, container, type, event, by, ...)",
      collectFilter,
    )
    .option("--format <string>", "Format output: 'json', or a Go template")
    .option("--since <string>", `Show events since a time (${TIMESTAMP_EXAMPLES})`)
    .option("--until <string>", "Stop at this time ('now' shows only past events)")
    .action(async (flags: Period & { filter?: readonly string[]; format?: string }) => {
      const show = formOf(flags.format);
      const period = periodQuery(flags, context.now());
      for await (const message of (await context.system()).events(period, filtersOf(flags.filter))) {
        if ("Warning" in message) warn(context, labeled(reworded(message.Warning, sanitizeLine)));
        else await writeAll(context.stdout, printable(context, `${show(message)}\n`, flags.format));
      }
    });
}

function formOf(format: string | undefined): (event: EventMessage) => string {
  if (format === undefined) return lineOf;
  const template = compileTemplate(format === "json" ? "{{json .}}" : format);
  return (event) => {
    for (const [name, key] of Object.entries(GO_NAMES))
      Object.defineProperty(event, name, { value: Reflect.get(event, key) ?? "" });
    return template(event);
  };
}

function lineOf({ Action, Actor, Type, timeNano }: EventMessage): string {
  const atUs = Math.round(timeNano / 1_000);
  const fraction = `.${String(atUs % 1_000_000).padStart(6, "0")}000`;
  const time = printTimestamp(Math.floor(atUs / 1_000_000) * 1_000).replace(/(?<=T\d\d:\d\d:\d\d)/, fraction);
  const attributes = labelTexts(Actor.Attributes ?? {}).toSorted();
  return sanitizeLine(
    `${time} ${Type} ${Action} ${Actor.ID}${attributes.length > 0 ? ` (${attributes.join(", ")})` : ""}`,
  );
}
