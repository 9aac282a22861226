// `tsswarm swarm webhook`: lists webhooks with their delivery status and sends test alerts.

import type { Command } from "commander";
import { notFound } from "../../../proto/base/errors.ts";
import { type Context, inform, print } from "../context.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";
import { forEachRef } from "../refs.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["ENDPOINT", "Endpoint"],
  ["EVENTS", "Events"],
  ["DELIVERED", "Delivered"],
  ["WAITING", "Waiting"],
  ["DROPPED", "Dropped"],
  ["ERROR", "Error"],
];

export function addWebhookCommands(swarm: Command, context: Context): void {
  const command = swarm.command("webhook").description("List and test alert webhooks");
  command
    .command("ls")
    .alias("list")
    .description("List webhooks")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display IDs")
    .action((options: ListOptions) => list(context, options));
  command
    .command("test")
    .description("Send a test alert to the given webhooks (default all)")
    .argument("[webhook...]")
    .action((refs: readonly string[]) => test(context, refs));
}

async function list(context: Context, options: ListOptions): Promise<void> {
  const { waiting, webhooks } = await (await context.control()).listWebhooks({}, { signal: context.signal });
  const rows = webhooks.map(({ delivered, dropped, error, events, id, origin }) => ({
    ID: id,
    Endpoint: origin,
    Events: events.join(",") || "all",
    Delivered: String(delivered),
    Waiting: String(waiting[id] ?? 0),
    Dropped: String(dropped),
    Error: error,
  }));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
}

async function test(context: Context, given: readonly string[]): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  const refs = given.length > 0 ? given : (await control.listWebhooks({}, { signal })).webhooks.map(({ id }) => id);
  if (refs.length === 0) throw notFound("the swarm has no webhook: add one with 'tsswarm swarm update --webhook URL'");
  await forEachRef(context, refs, async (ref) => {
    const { error } = await control.testWebhook({ ref }, { signal });
    const name = URL.parse(ref)?.origin ?? ref;
    if (error === "") print(context, `${name}: delivered`);
    else {
      inform(context, `${name}: ${error}`);
      context.exit(1);
    }
  });
}
