// The flags that set the log driver of services that specify none.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import type { LogConfig } from "../../../proto/gen/specs.ts";
import { logWarnings } from "../../../proto/model/task/log-warnings.ts";
import { type Context, warn } from "../context.ts";
import { collect } from "../options.ts";

export interface DefaultLogOptions {
  readonly defaultLogDriver?: string;
  readonly defaultLogOpt?: readonly string[];
}

export function addDefaultLogFlags(command: Command): Command {
  return command
    .option("--default-log-driver <string>", 'Logging driver for services that set none ("" to reset)')
    .option("--default-log-opt <list>", "Options of the default logging driver", collect);
}

/** The flags replace the driver and all options together. Returns undefined without them. Throws InvalidArgument. */
export function defaultLogOf({
  defaultLogDriver: driver,
  defaultLogOpt = [],
}: DefaultLogOptions): LogConfig | undefined {
  if (driver === undefined) {
    if (defaultLogOpt.length > 0) throw invalid("--default-log-opt requires --default-log-driver");
    return undefined;
  }
  const options = defaultLogOpt.map((text) => {
    const [key = "", value] = text.split(/=(.*)/s, 2);
    if (key === "" || value === undefined) throw invalid(`invalid --default-log-opt "${text}": it must be KEY=VALUE`);
    return [key, value] as const;
  });
  return { driver, options: Object.fromEntries(options) };
}

/** Warns about settings without effect. */
export function warnOfDefaultLogFlags(context: Context, options: DefaultLogOptions): void {
  const config = defaultLogOf(options);
  if (config === undefined) return;
  for (const { warning } of logWarnings(config)) warn(context, warning);
}
