// Reads a backup's passphrase, verifies that the backup is encrypted, and warns about secrets that an unencrypted
// backup omits.

import { invalid } from "../../../proto/base/errors.ts";
import { isReason } from "../../../proto/base/reason.ts";
import type { Webhook } from "../../../proto/gen/alerts.ts";
import type { ListedBackupDestination } from "../../../proto/gen/backup-control.ts";
import { type FileDetails, FileKind } from "../../../proto/gen/files.ts";
import type { BackupChunk } from "../../../proto/gen/local.ts";
import { RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { type SizeLimit, withinLimit } from "../../../proto/base/size-limits.ts";
import { asWarning, labeled, reworded } from "../../../proto/base/warning.ts";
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

/** The daemon warns only about files that the backup lacks, so each of its warnings calls `onIncomplete`. */
export async function* takeBackup(
  context: Context,
  passphrase: string,
  onIncomplete: () => void,
): AsyncGenerator<BackupChunk> {
  for await (const piece of (await context.local()).backup({ passphrase }, { signal: context.signal })) {
    if (piece.warning === undefined) yield piece;
    else {
      warn(context, labeled(reworded(piece.warning, (text) => `${text}.`)));
      onIncomplete();
    }
  }
  if (passphrase === "" && (await (await context.local()).info({}, { signal: context.signal })).redis !== undefined)
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the swarm's Redis setting is NOT in this backup: use --passphrase-file to include it.",
      ),
    );
  if (passphrase === "" && (await webhooksOf(context)).length > 0)
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the URLs of the swarm's webhooks are NOT in this backup: use --passphrase-file to include them.",
      ),
    );
  if (passphrase === "" && (await heartbeatsOf(context)).length > 0)
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the heartbeat URL is NOT in this backup: use --passphrase-file to include it.",
      ),
    );
  if (passphrase === "" && (await destinationsOf(context)).length > 0)
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the secrets of the backup destinations are NOT in this backup: use --passphrase-file to include them.",
      ),
    );
  if (passphrase === "" && (await hasIssuedCertificates(context)))
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the routes' certificates and the keys that issue them are NOT in this backup: use --passphrase-file to include them.",
      ),
    );
  if (passphrase === "" && (await ssoOf(context)).length > 0)
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the single sign-on provider is NOT in this backup: use --passphrase-file to include it.",
      ),
    );
  if (passphrase === "" && (await secretsOf(context)).length > 0)
    warn(
      context,
      asWarning(
        "backup-lacks-secrets",
        "WARNING: the contents of the swarm's secrets are NOT in this backup: use --passphrase-file to include them.",
      ),
    );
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

async function ssoOf(context: Context): Promise<readonly object[]> {
  const control = await context.control();
  return control.getSso({}, { signal: context.signal }).then(({ spec }) => (spec ? [spec] : []));
}

async function webhooksOf(context: Context): Promise<readonly Webhook[]> {
  const control = await context.control();
  return control.listWebhooks({}, { signal: context.signal }).then(({ webhooks }) => webhooks);
}

async function heartbeatsOf(context: Context): Promise<readonly string[]> {
  const settings = (await context.control()).checkCluster({ acceptedOnly: true }, { signal: context.signal });
  return settings.then(({ heartbeatOrigin }) => (heartbeatOrigin === "" ? [] : [heartbeatOrigin]));
}

async function destinationsOf(context: Context): Promise<readonly ListedBackupDestination[]> {
  const pages = (await context.control()).listBackupDestinations({}, { signal: context.signal });
  return collectPages(pages).then(({ destinations }) => destinations);
}

async function hasIssuedCertificates(context: Context): Promise<boolean> {
  const pages = (await context.control()).listRoutes({ serviceIds: [] }, { signal: context.signal });
  const all = await collectPages(pages).then(({ routes }) => routes);
  return all
    .flatMap(({ certificates }) => certificates)
    .some(({ source }) => source === RouteConfig_Tls.ACME || source === RouteConfig_Tls.INTERNAL);
}
