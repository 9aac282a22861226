// `tsswarm dashboard`: its flags, and the choice of the cluster to show.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import { parseIntegerFlag } from "../options.ts";
import { labSource } from "./lab.ts";
import { type Source, selectedSource } from "./source.ts";

const DEFAULT_PORT = 7380;

interface Options {
  readonly port?: number;
  readonly lab?: string;
  readonly link?: true;
  readonly ca?: true;
}

export function addDashboard(command: Command, context: Context): void {
  command
    .option(
      "--port <port>",
      `Port on 127.0.0.1, or 0 for any free one (default ${DEFAULT_PORT} if it is free)`,
      (text) => parseIntegerFlag(text, { flag: "--port", min: 0, max: 65_535 }),
    )
    .option("--lab <string>", "Show the lab with this name")
    .option("--link", "Print a link that signs you in to the dashboard that a manager serves, and exit")
    .option("--ca", "Print the CA certificate of a user's context, for a browser to trust, and exit")
    .action(async (options: Options) => {
      const { ca, lab, link, port } = options;
      if ((link ?? ca) !== undefined) {
        const { env, target = { env } } = context;
        if (Object.keys(options).length > 1 || target.node !== undefined)
          throw invalid(
            `conflicting options: --${link ? "link" : "ca"} cannot be combined with --node or another option`,
          );
        const { printCa, printLink } = await import("./team.ts");
        if (link) await printLink(context, target);
        else printCa(context, target);
        return;
      }
      const source = await sourceOf(context, lab);
      const { serveOnLoopback } = await import("./loopback.ts");
      await serveOnLoopback(context, source, port === undefined ? [DEFAULT_PORT, 0] : [port]);
    });
}

async function sourceOf({ env, target = { env } }: Context, lab: string | undefined): Promise<Source> {
  if (lab === undefined) return selectedSource(target);
  if ((target.host ?? target.context ?? target.node) !== undefined)
    throw invalid("a lab runs on this host: remove --host, --context and --node");
  return labSource(lab, env);
}
