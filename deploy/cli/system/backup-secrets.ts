// What is secret about a backup: its passphrase, that it really is sealed, and the secrets that one without a seal does not hold.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { Webhook } from "../../../proto/gen/alerts.ts";
import { type FileDetails, FileKind } from "../../../proto/gen/files.ts";
import type { BackupChunk } from "../../../proto/gen/local.ts";
import { SEALED_BACKUP } from "../../../proto/model/sealed-backup.ts";
import { URL_LOST } from "../../../proto/model/webhook.ts";
import { gather } from "../../../proto/rpc/pages.ts";
import { type Context, warn } from "../context.ts";
import { readContent } from "../files/content.ts";
import { linesOf } from "../text.ts";

const PASSPHRASE = { what: "passphrase", bytesMax: 65_536 };

/** The file's text, whatever its line ends are, and without those at its end. Empty: no file is named. Throws InvalidArgument. */
export async function readPassphrase(context: Context, path: string | undefined): Promise<string> {
  if (path === undefined) return "";
  const name = `--passphrase-file ${path}`;
  const lines = linesOf(await readContent(context, path, PASSPHRASE), name);
  const passphrase = lines.slice(0, lines.findLastIndex((line) => line !== "") + 1).join("\n");
  if (passphrase.trim() === "")
    throw new SwarmError("InvalidArgument", `${name} is empty: write the passphrase into it`);
  return passphrase;
}

/** A daemon of the first release does not hear the passphrase: nothing of what it sends then is passed on. */
export async function* takeBackup(context: Context, passphrase: string): AsyncGenerator<BackupChunk> {
  let isSure = passphrase === "";
  for await (const piece of (await context.local()).backup({ passphrase }, { signal: context.signal })) {
    isSure ||= Buffer.from(piece.chunk).toString().startsWith(SEALED_BACKUP);
    if (!isSure)
      throw new SwarmError("FailedPrecondition", "this daemon cannot seal a backup: upgrade and restart it first");
    yield piece;
  }
  if (passphrase === "" && (await (await context.local()).info({}, { signal: context.signal })).redis !== undefined)
    warn(
      context,
      "WARNING: the swarm's Redis setting is NOT in this backup: only one with --passphrase-file holds it.",
    );
  if (passphrase === "" && (await webhooksOf(context)).length > 0)
    warn(
      context,
      "WARNING: the URLs of the swarm's webhooks are NOT in this backup: only one with --passphrase-file holds them.",
    );
  if (passphrase === "" && (await secretsOf(context)).length > 0)
    warn(
      context,
      "WARNING: the contents of the swarm's secrets are NOT in this backup: only one with --passphrase-file holds them.",
    );
}

export async function warnOfEmptySecrets(context: Context): Promise<void> {
  for (const { error, origin } of await webhooksOf(context))
    if (error === URL_LOST) warn(context, `WARNING: webhook ${origin} gets no alerts; ${error}.`);
  const names = (await secretsOf(context)).filter(({ isEmpty }) => isEmpty).map(({ file }) => file?.spec?.name);
  if (names.length === 0) return;
  warn(context, `WARNING: the backup did not hold the contents of these secrets: ${names.join(", ")}.`);
  warn(context, "No new task that needs one starts before 'tsswarm secret set NAME FILE'.");
}

async function secretsOf(context: Context): Promise<readonly FileDetails[]> {
  const request = { kind: FileKind.SECRET, filters: [], withData: false };
  const pages = (await context.control()).listFiles(request, { signal: context.signal });
  return gather(pages).then(({ files }) => files, noneIfUnknown);
}

async function webhooksOf(context: Context): Promise<readonly Webhook[]> {
  const control = await context.control();
  return control.listWebhooks({}, { signal: context.signal }).then(({ webhooks }) => webhooks, noneIfUnknown);
}

/** A leader that does not know the call has none. */
function noneIfUnknown(error: unknown): readonly never[] {
  if (isSwarmError(error, "FailedPrecondition")) return [];
  throw error;
}
