// The container flags that need their own code (health checks, memory and logs), and Docker's flags that tsswarm
// rejects.

import { type Command, Option } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import { parseInteger } from "../../../../proto/base/integer.ts";
import { parseBytes } from "../../../../proto/base/units.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { HEALTH } from "../../../../proto/fields/health.ts";
import { LIMITS } from "../../../../proto/fields/resources.ts";
import { rangeOf } from "../../../../proto/fields/values.ts";
import { serviceLogConfig } from "../../../../proto/model/task/log-warnings.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { withMemoryLimit } from "../../../../proto/model/task/swap.ts";
import { addUnsupportedFlags } from "../../options.ts";
import type { Flag, FlagValues } from "./types.ts";
import { parsePidsLimit } from "../../../../proto/fields/text-forms.ts";

export const HEALTH_CMD: Flag = {
  flag: "--health-cmd <string>",
  help: "Command to run to check health",
  set: (spec, line) => HEALTH.set(spec, { test: line === "" ? [] : ["CMD-SHELL", line] }),
};

export const LIMIT_MEMORY: Flag = {
  flag: "--limit-memory <bytes>",
  help: "Memory limit (e.g. 512m, 2g)",
  set: (spec, value) => LIMITS.set(spec, withMemoryLimit(spec.task.limits, parseBytes(value))),
};

/** The spec stores memory and swap together, so this must be applied after --limit-memory. */
export const MEMORY_SWAP: Flag = {
  flag: "--memory-swap <bytes>",
  help: "Swap limit (-1 for unlimited, 0 for none) (default equal to the memory limit)",
  set: (spec, value) =>
    LIMITS.set(spec, { memorySwapBytes: value === "-1" ? -1 : spec.task.limits.memoryBytes + parseBytes(value) }),
};

export const MEMORY_SWAPPINESS: Flag = {
  flag: "--memory-swappiness <int>",
  help: "Tune memory swappiness (0-100, -1 to reset to default)",
  set: (spec, value) => {
    const percent = parseInteger(value, "--memory-swappiness", { ...rangeOf(LIMITS.rows.memorySwappiness), min: -1 });
    return LIMITS.set(spec, { memorySwappiness: percent < 0 ? undefined : percent });
  },
};

/** -1 is unlimited too, as in Docker. The managers enforce the limit, so a count above it exits with 1 rather than 125. */
export const LIMIT_PIDS: Flag = {
  flag: "--limit-pids <int>",
  help: "Maximum number of processes and threads (0 for the node's default, -1 for unlimited)",
  set: (spec, value) => LIMITS.set(spec, { pids: parsePidsLimit(value) }),
};

/** Completes what the log flags have set. --log-opt adds to the stored options, of which --log-driver keeps the limits. */
export function withSupportedLogs(
  spec: NormalizedServiceSpec,
  given: FlagValues,
): { readonly spec: NormalizedServiceSpec; readonly warnings: readonly WarningText[] } {
  if (given["logDriver"] === undefined && given["logOpt"] === undefined) return { spec, warnings: [] };
  const { logConfig, logDriver, logOptions } = spec.task.container;
  const stored = given["logDriver"] === undefined ? logConfig : undefined;
  const { config, ignored } = serviceLogConfig({
    logDriver: stored?.driver ?? logDriver,
    logOptions: { ...stored?.options, ...logOptions },
  });
  return { spec: CONTAINER.set(spec, config), warnings: ignored.map(({ warning }) => warning) };
}

const NO_WINDOWS = "are only for Windows containers, and all nodes run Linux";

/** Docker's flags that tsswarm does not support, with the reason. */
const UNSUPPORTED_FLAGS: Readonly<Record<string, string>> = {
  "--credential-spec <value>": `credential specs ${NO_WINDOWS}`,
  "--isolation <value>": `isolation modes ${NO_WINDOWS}`,
};

export function addContainerFlags(command: Command): Command {
  // Commander defaults a --no- flag's option to true unless the positive flag is defined too.
  command.addOption(new Option("--healthcheck").hideHelp());
  command.option("--no-healthcheck", "Disable any container-specified HEALTHCHECK");
  command.addOption(new Option("--resolve-image").hideHelp());
  command.option("--no-resolve-image", "Do not query the registry to resolve image digest and supported platforms");
  command.option("--with-registry-auth", "Send registry credentials to the nodes");
  return addUnsupportedFlags(command, UNSUPPORTED_FLAGS);
}

/** Applies `--no-healthcheck`. Throws InvalidArgument if it is combined with a --health-* flag. */
export function withoutHealth(
  spec: NormalizedServiceSpec,
  given: Readonly<Record<string, unknown>>,
): NormalizedServiceSpec {
  if (given["healthcheck"] !== false) return spec;
  if (Object.keys(given).some((name) => name.startsWith("health") && name !== "healthcheck"))
    throw invalid("--no-healthcheck conflicts with --health-* options");
  return CONTAINER.set(spec, { healthcheck: { test: ["NONE"] } });
}
