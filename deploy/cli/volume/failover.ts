// `tsswarm volume failover` and `tsswarm volume unfence`.

import type { Command } from "commander";
import { printDuration } from "../../../proto/base/units.ts";
import {
  type FailoverProgress,
  type FailoverRequest,
  failoverVolume,
} from "../../client/operations/volume/failover.ts";
import { type Context, inform, print } from "../context.ts";
import { printing } from "../progress.ts";

export function addFailover(command: Command, context: Context): void {
  command
    .command("failover")
    .description("Promote a replica of a volume whose home is lost, giving up the changes that it has not received")
    .argument("<volume>")
    .option("--node <string>", "Promote the replica on this node instead of the freshest one")
    .option("-f, --force", "Confirm that the old node is off, although its task has not reported an exit")
    .option("--plan", "Show what would be promoted and lost, without changing anything")
    .option("-d, --detach", "Exit immediately instead of waiting for the tasks to run")
    .action((volume: string, options: Omit<FailoverRequest, "volume">) => failover(context, { ...options, volume }));

  command
    .command("unfence")
    .description("Resume the frozen containers of a volume on this node, which has lost its standby and the managers")
    .argument("<volume>")
    .option("-f, --force", "Confirm that the standby is off, so that it cannot have taken over")
    .action(async (name: string, { force = false }: { readonly force?: boolean }) => {
      await (await context.local()).unfenceVolume({ name, force }, { signal: context.signal });
      print(context, name);
    });
}

async function failover(context: Context, request: FailoverRequest): Promise<void> {
  const show = printing<FailoverProgress>(context, (event) => {
    if (event.kind === "waiting") {
      inform(context, `Waiting for ${event.waitingFor}...`);
      return;
    }
    const [verb, loss] = event.kind === "planned" ? ["Would promote", "would be"] : ["Promoting", "are"];
    for (const { ageMs, name } of event.replicas) {
      const age = printDuration(Math.ceil(ageMs / 1_000) * 1_000);
      print(context, `${verb} the replica of ${name} on ${event.hostname}. Changes of the last ${age} ${loss} lost.`);
    }
  });
  const { hostname, services } = await failoverVolume(context, request, show);
  if (request.plan === true || request.detach === true) return;
  const users = services.length === 0 ? "current copy" : `home of ${services.join(", ")}`;
  print(context, `Volume ${request.volume} on node ${hostname} is now the ${users}.`);
}
