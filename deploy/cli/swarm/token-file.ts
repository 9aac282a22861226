// The token of `tsswarm swarm join`. A file or stdin keeps it out of the process list and the shell's history.

import type { Command } from "commander";
import { decodeText } from "../../../proto/base/text-file.ts";
import { FLAG_EXIT } from "../command-line.ts";
import type { Context } from "../context.ts";
import { readContent } from "../secrets/content.ts";
import { UsageError } from "../usage.ts";

export interface TokenOptions {
  readonly token?: string;
  readonly tokenFile?: string;
}

export async function tokenOf(context: Context, { token, tokenFile }: TokenOptions, command: Command): Promise<string> {
  if (token !== undefined && tokenFile === undefined) return token;
  if (token !== undefined || tokenFile === undefined)
    throw new UsageError(command, "specify either --token or --token-file", FLAG_EXIT);
  const content = await readContent(context, tokenFile, { what: "join token", bytesMax: 4_096 });
  return decodeText(content, `--token-file ${tokenFile}`).trim();
}
