// `tsswarm route ca` and `tsswarm route retry`.

import type { Command } from "commander";
import { type Context, print } from "../context.ts";
import { forEachRef } from "../refs.ts";

export function addCertificateCommands(command: Command, context: Context): void {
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
