// `tsswarm events`: what happens, a line each, as the daemon tells it.

import type { Command } from "commander";
import { plainLine } from "../../../proto/base/plain-text.ts";
import { compileTemplate } from "../../../proto/base/template.ts";
import { type Context, writeAll } from "../context.ts";
import { type Period, filtersQuery, periodQuery } from "../engine/query.ts";
import { labelTexts } from "../format/labels.ts";
import { collectFilter } from "../options.ts";

interface Event {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> | null };
  readonly timeNano: number;
}

/** Docker's templates know these fields by other names than its JSON. */
const GO_NAMES = { ID: "id", Status: "status", From: "from", Scope: "scope", Time: "time", TimeNano: "timeNano" };

export function addEvents(command: Command, context: Context): void {
  command
    .description("Show what happens, and what has happened")
    .option("-f, --filter <filter>", "Filter output based on conditions provided", collectFilter)
    .option("--format <string>", "Format output: 'json', or a Go template")
    .option("--since <string>", "Begin at a time (2026-01-02T13:23:37Z) or so long ago (42m)")
    .option("--until <string>", "End at a time or so long ago")
    .action(async (flags: Period & { filter?: readonly string[]; format?: string }) => {
      const show = formOf(flags.format);
      const query = { ...periodQuery(flags, context.now()), filters: filtersQuery(flags.filter) };
      const decoder = new TextDecoder();
      let begun = "";
      for await (const piece of await (await context.engine()).stream("GET /events", { query })) {
        const lines = (begun + decoder.decode(piece, { stream: true })).split("\n");
        begun = lines.pop() ?? "";
        for (const line of lines) await writeAll(context.stdout, `${show(JSON.parse(line) as Event)}\n`);
      }
    });
}

function formOf(format: string | undefined): (event: Event) => string {
  if (format === undefined) return lineOf;
  const template = compileTemplate(format === "json" ? "{{json .}}" : format);
  return (event) => {
    for (const [name, key] of Object.entries(GO_NAMES))
      Object.defineProperty(event, name, { value: Reflect.get(event, key) ?? "" });
    return template(event);
  };
}

function lineOf({ Action, Actor, Type, timeNano }: Event): string {
  const time = new Date(Math.round(timeNano / 1_000_000)).toISOString().replace("Z", "000000Z");
  const attributes = labelTexts(Actor.Attributes ?? {}).toSorted();
  return plainLine(
    `${time} ${Type} ${Action} ${Actor.ID}${attributes.length > 0 ? ` (${attributes.join(", ")})` : ""}`,
  );
}
