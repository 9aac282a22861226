// Reads a backup's passphrase from a file.

import { invalid } from "../../../proto/base/errors.ts";
import { type SizeLimit, withinLimit } from "../../../proto/base/size-limits.ts";
import type { Context } from "../context.ts";
import { readContent } from "../secrets/content.ts";
import { linesOf } from "../../client/small-files.ts";

const PASSPHRASE = { what: "passphrase", bytesMax: 65_536 };

/**
 * Returns the file's text with line endings normalized and trailing ones removed, or "" without a path. Throws
 * InvalidArgument.
 */
export async function readPassphrase(context: Context, path: string | undefined, limit?: SizeLimit): Promise<string> {
  if (path === undefined) return "";
  const name = `--passphrase-file ${path}`;
  const lines = linesOf(await readContent(context, path, PASSPHRASE), name);
  const passphrase = lines.slice(0, lines.findLastIndex((line) => line !== "") + 1).join("\n");
  if (passphrase.trim() === "") throw invalid(`${name} is empty: write the passphrase into it`);
  return limit === undefined ? passphrase : withinLimit(passphrase, limit, name);
}
