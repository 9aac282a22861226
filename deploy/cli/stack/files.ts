// The flags that name a stack's files and say what those may do.

import { keepOutOfCoreFiles } from "../core-files.ts";
import type { StackSource } from "../../client/operations/stack/load.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { splitCommas } from "../../../proto/model/image/build-job.ts";
import { addAbortSignal } from "node:stream";
import { type Command, Option } from "commander";
import type { Context } from "../context.ts";
import { collect } from "../options.ts";
import { readInput } from "../../client/small-files.ts";
import { type Consent, type ConsentOptions, READ_PREFIX } from "../../client/operations/stack/consent.ts";

/** These need no consent, but deploy scripts may name them. */
const ALWAYS_ALLOWED: ReadonlySet<string> = new Set(["shm_size", "mount_options"]);

export interface FileOptions extends ConsentOptions {
  readonly composeFile?: readonly string[];
  readonly envFile?: readonly string[];
  readonly ignore?: readonly string[] | undefined;
  readonly profile?: readonly string[];
  readonly skipInterpolation?: boolean;
}

export function addComposeFile(command: Command): Command {
  return command.option("-c, --compose-file <strings>", 'Path to a Compose file, or "-" to read from stdin', collect);
}

/** `--allow` takes `names` and paths. */
export function addFileOptions(command: Command, names: readonly Consent[]): Command {
  const all = [...names, `${READ_PREFIX}PATH`];
  const consentOf = (word: string): Consent => {
    if (word.startsWith(READ_PREFIX) && word !== READ_PREFIX) return `${READ_PREFIX}${word.slice(READ_PREFIX.length)}`;
    const name = names.find((each) => each === word);
    if (name === undefined) throw invalid(`it must be one of ${all.join(", ")}`);
    return name;
  };
  return command
    .option("--env-file <list>", "Read variables for interpolation from a file, such as .env", collect)
    .option("--profile <strings>", "Enable the services of a profile", collect)
    .option(
      "--allow <list>",
      `Allow what the Compose file requests ("${all.join('", "')}")`,
      (text: string, previous: readonly Consent[] | undefined) => [
        ...(previous ?? []),
        ...text
          .split(",")
          .filter((word) => !ALWAYS_ALLOWED.has(word))
          .map(consentOf),
      ],
    )
    .addOption(new Option("--strict <list>", "Has no effect, but deploy scripts may pass it").hideHelp());
}

/** Reads stdin if it is one of the files. */
export async function sourceOf(
  context: Context,
  options: FileOptions,
  files: readonly string[] = splitCommas(options.composeFile),
): Promise<StackSource> {
  keepOutOfCoreFiles();
  return {
    files,
    stdin: files.includes("-") ? await readInput(addAbortSignal(context.signal, context.stdin)) : undefined,
    variables: context.env,
    envFiles: options.envFile,
    profiles: options.profile?.flatMap((each) => each.split(",")),
    allow: options.allow,
    ignore: splitCommas(options.ignore),
  };
}
