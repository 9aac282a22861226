// The `tsswarm route` commands. Routes are changed through their services.

import type { Command } from "commander";
import { setRouteMaintenance } from "../../client/operations/route/maintenance-mode.ts";
import { type Context, print } from "../context.ts";
import { FORMAT_HELP, collectFilter } from "../options.ts";
import { printing } from "../progress.ts";
import { forEachRef } from "../refs.ts";
import { inspectRoutes } from "./inspect.ts";
import { listRoutes } from "./ls.ts";

const MODES = {
  on: "Respond to every request for one or more routes with 503 and their error page",
  off: "Serve one or more routes again",
};

export function addRoute(command: Command, context: Context): void {
  command
    .command("ls")
    .alias("list")
    .description("List routes with their certificates")
    .option("-f, --filter <filter>", "Provide filter values (certificate, host, name, service)", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display route names")
    .action((options: Parameters<typeof listRoutes>[1]) => listRoutes(context, options));

  command
    .command("inspect")
    .description("Display detailed information on one or more routes, named HOST[/PATH]")
    .argument("<route...>")
    .option("-f, --format <string>", "Format output: 'json', or a Go template")
    .option("--pretty", "Print the information in a human friendly format")
    .action((refs: readonly string[], options: Parameters<typeof inspectRoutes>[2]) =>
      inspectRoutes(context, refs, options),
    );

  addMaintenance(command, context);
  addCertificateCommands(command, context);
}

/** `tsswarm route ca` and `tsswarm route retry`. */
function addCertificateCommands(command: Command, context: Context): void {
  const { signal } = context;
  command
    .command("ca")
    .description("Print the certificate of the internal CA, which clients of routes with tls=internal must trust")
    .action(async () => {
      const { certPem } = await (await context.control()).getRouteCa({}, { signal });
      print(context, certPem.trim());
    });

  command
    .command("retry")
    .description("Retry the failed ACME orders of one or more hosts now")
    .argument("<host...>")
    .action(async (hosts: readonly string[]) => {
      const control = await context.control();
      await forEachRef(context, hosts, async (host) => {
        await control.retryCertificate({ host }, { signal });
        print(context, `Retrying the order for ${host}. Use \`tsswarm route ls\` to check progress.`);
      });
    });
}

/** `tsswarm route maintenance`. */
function addMaintenance(parent: Command, context: Context): void {
  const command = parent.command("maintenance").description("Turn maintenance of routes on or off without a deploy");
  for (const [mode, description] of Object.entries(MODES))
    command
      .command(mode)
      .description(description)
      .argument("<route...>")
      .action(async (refs: readonly string[]) => {
        await forEachRef(context, refs, async (ref) => {
          await setRouteMaintenance(context, { ref, enabled: mode === "on" }, printing(context));
          print(context, ref);
        });
      });
}
