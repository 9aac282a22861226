// `tsswarm version`: prints the CLI's version and, if it responds, the daemon's.

import type { Command } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { VersionResponse } from "../../../proto/gen/local.ts";
import { VERSION } from "../../version.ts";
import { type Context, inform, print } from "../context.ts";
import { type Section, pretty } from "../../client/describe/pretty.ts";
import { compileTemplate } from "../../../proto/base/template.ts";

export function addVersion(command: Command, context: Context): void {
  command
    .option("-f, --format <string>", "Format output using a Go template, or 'json'")
    .action(async (options: { format?: string }) => {
      const client = { Version: VERSION, NodeVersion: process.versions.node };
      let server: VersionResponse | undefined;
      let missing: string | undefined;
      try {
        server = await (await context.local()).version({}, { signal: context.signal, timeoutMs: 5_000 });
      } catch (error) {
        if (!isSwarmError(error, "Unavailable", "DeadlineExceeded")) throw error;
        missing = error.message;
      }
      const all = {
        Client: client,
        Server:
          server === undefined
            ? null
            : {
                Version: server.version,
                NodeVersion: server.nodeVersion,
                GitCommit: server.gitCommit,
                KernelVersion: server.kernelVersion,
                Os: server.platform?.os ?? "",
                Arch: server.platform?.architecture ?? "",
              },
      };
      if (options.format === "json") print(context, JSON.stringify(all));
      else if (options.format !== undefined) print(context, compileTemplate(options.format)(all), options.format);
      else {
        const sections: Section[] = [["Client", Object.entries(all.Client)]];
        if (all.Server !== null) sections.push(["Server", Object.entries(all.Server)]);
        print(context, pretty(sections));
      }
      if (missing !== undefined) {
        inform(context, missing);
        context.exit(1);
      }
    });
}
