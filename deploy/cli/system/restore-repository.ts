// The flag --from of `system restore`: reads a repository's settings, and lists its backups.

import { invalid } from "../../../proto/base/errors.ts";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { labeled, reworded } from "../../../proto/base/warning.ts";
import type { RepositoryRequest } from "../../../proto/gen/local.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, print, warn } from "../context.ts";
import { table } from "../../client/describe/table.ts";
import { type LocationOptions, readRepository } from "../volume/backups/location.ts";
import { readPassphrase } from "./passphrase.ts";

export interface SourceOptions extends LocationOptions {
  readonly from?: string;
  readonly backup?: string;
}

/** Settings without a flag come from the variables that restic reads. Throws InvalidArgument. */
export async function readSource(context: Context, options: SourceOptions): Promise<RepositoryRequest> {
  const isS3 = options.from?.startsWith("s3://") === true;
  const variable = (name: string): string | undefined =>
    isS3 || !name.startsWith("AWS_") ? context.env[name] || undefined : undefined;
  if (options.backup === "") throw invalid("--backup needs the ID of a backup");
  const region = options.region ?? variable("AWS_DEFAULT_REGION") ?? variable("AWS_REGION");
  const given = await readRepository(context, options.from, { ...options, ...(region !== undefined && { region }) });
  const repository = {
    ...given,
    accessKeyId: given.accessKeyId || (variable("AWS_ACCESS_KEY_ID") ?? ""),
    secretAccessKey: given.secretAccessKey || (variable("AWS_SECRET_ACCESS_KEY") ?? ""),
  };
  const file = options.passphraseFile ?? variable("RESTIC_PASSWORD_FILE");
  const passphrase = file === undefined ? variable("RESTIC_PASSWORD") : await readPassphrase(context, file);
  if (passphrase === undefined) throw invalid("--from needs the repository's passphrase: specify --passphrase-file");
  return { repository, passphrase, backupRef: options.backup ?? "" };
}

export async function listRepository(context: Context, request: RepositoryRequest): Promise<void> {
  const pages = (await context.local()).listRepository(request, { signal: context.signal });
  const { backups, warnings } = await collectPages(pages);
  const rows = backups.map(({ clusterId, createdAtMs, id, isEmpty, node, sizeBytes, volume }) => [
    id.slice(0, 8),
    printUtc(createdAtMs),
    volume === "" ? "(cluster state)" : volume,
    isEmpty ? "empty" : printDecimalBytes(sizeBytes),
    node,
    clusterId,
  ]);
  print(context, table([["ID", "CREATED", "VOLUME", "SIZE", "NODE", "CLUSTER"], ...rows]));
  for (const warning of warnings) warn(context, labeled(reworded(warning, (text) => `${text}.`)));
}
