// Reads a backup's passphrase, and warns about the secrets that an old, unencrypted backup did not restore.

import { invalid } from "../../../proto/base/errors.ts";
import { isReason } from "../../../proto/base/reason.ts";
import type { Webhook } from "../../../proto/gen/alerts.ts";
import type { ListedBackupDestination } from "../../../proto/gen/backup-control.ts";
import { type FileDetails, FileKind } from "../../../proto/gen/files.ts";
import { type SizeLimit, withinLimit } from "../../../proto/base/size-limits.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, inform, warn } from "../context.ts";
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

export async function warnOfEmptySecrets(context: Context): Promise<void> {
  for (const { error, origin, why } of await webhooksOf(context))
    if (isReason(why, "url-lost"))
      warn(context, asWarning("restore-lacks", `WARNING: webhook ${origin} gets no alerts; ${error}.`));
  for (const { error } of await destinationsOf(context))
    if (error !== "") warn(context, asWarning("restore-lacks", `WARNING: ${error}.`));
  const names = (await secretsOf(context)).filter(({ isEmpty }) => isEmpty).map(({ file }) => file?.spec?.name);
  if (names.length === 0) return;
  warn(
    context,
    asWarning(
      "restore-lacks",
      `WARNING: the backup did not include the contents of these secrets: ${names.join(", ")}.`,
    ),
  );
  inform(context, "New tasks that need them cannot start until you run 'tsswarm secret set NAME FILE'.");
}

async function secretsOf(context: Context): Promise<readonly FileDetails[]> {
  const request = { kind: FileKind.SECRET, filters: [], withData: false };
  const pages = (await context.control()).listFiles(request, { signal: context.signal });
  return collectPages(pages).then(({ files }) => files);
}

async function webhooksOf(context: Context): Promise<readonly Webhook[]> {
  const control = await context.control();
  return control.listWebhooks({}, { signal: context.signal }).then(({ webhooks }) => webhooks);
}

async function destinationsOf(context: Context): Promise<readonly ListedBackupDestination[]> {
  const pages = (await context.control()).listBackupDestinations({}, { signal: context.signal });
  return collectPages(pages).then(({ destinations }) => destinations);
}
