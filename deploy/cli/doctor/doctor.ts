// `tsswarm doctor`: checks this host, or with --cluster the cluster.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { DEFAULT_STATE_DIR } from "../../config-file.ts";
import type { Context } from "../context.ts";
import { collect } from "../options.ts";
import { type ClusterOptions, doctorCluster } from "./cluster.ts";
import { checkHost } from "./host.ts";

export function addDoctor(command: Command, context: Context): void {
  command
    .option("--state-dir <dir>", `State directory of the daemon (default: from daemon.json, or ${DEFAULT_STATE_DIR})`)
    .option("--format <format>", "Set to 'json' to print the checks as JSON")
    .addOption(new Option("--cluster", "List the cluster's risks, each with its remedy").conflicts("stateDir"))
    .option("--accept <id>", "Accept a risk, so that it no longer fails the check", collect)
    .addOption(new Option("--unaccept <id>", "Stop accepting a risk").argParser(collect).conflicts("accept"))
    .addOption(new Option("--accepted", "List the accepted risks").conflicts(["accept", "unaccept"]))
    .action((options: ClusterOptions & { cluster?: boolean; stateDir?: string }) => {
      if (options.cluster === true) return doctorCluster(context, options);
      if ((options.accept ?? options.unaccept ?? options.accepted) !== undefined)
        throw invalid("--accept, --unaccept and --accepted need --cluster");
      return checkHost(context, options);
    });
}
