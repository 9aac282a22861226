// The flags that say where a repository is and what opens it. Secrets are read only from files or standard input.

import type { Command } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import type { Context } from "../../context.ts";
import { readContent } from "../../secrets/content.ts";

export interface LocationOptions {
  readonly endpoint?: string;
  readonly region?: string;
  readonly caFile?: string;
  readonly accessKeyId?: string;
  readonly secretAccessKeyFile?: string;
  readonly passphraseFile?: string;
}

const FILE_BYTES_MAX = 65_536;

/** The command adds `--passphrase-file` itself. */
export function addLocationFlags(command: Command): Command {
  return command
    .option("--endpoint <string>", "URL of the S3 server (default: Amazon S3)")
    .option("--region <string>", "Region of the bucket")
    .option("--ca-file <file>", "Also trust the CA certificates in this file")
    .option("--access-key-id <string>", "S3 access key ID")
    .option("--secret-access-key-file <file>", "Read the S3 secret access key from this file, or - for STDIN");
}

/** `location` is "s3://BUCKET/PREFIX" or an absolute path. What is not given stays empty. Throws InvalidArgument. */
export async function readRepository(
  context: Context,
  location: string | undefined,
  options: LocationOptions,
): Promise<BackupRepository> {
  const { accessKeyId = "", caFile, passphraseFile, region = "", secretAccessKeyFile } = options;
  if ([caFile, passphraseFile, secretAccessKeyFile].filter((path) => path === "-").length > 1)
    throw invalid("only one file can be read from STDIN");
  const read = async (path: string | undefined, what: string): Promise<string> =>
    path === undefined ? "" : (await readContent(context, path, { what, bytesMax: FILE_BYTES_MAX })).toString().trim();
  return BackupRepository.create({
    ...{ url: urlOf(location, options), accessKeyId, region },
    secretAccessKey: await read(secretAccessKeyFile, "secret access key"),
    caPem: await read(caFile, "CA file"),
  });
}

/** Errors do not repeat the text, which may hold credentials. */
function urlOf(location: string | undefined, { endpoint, region }: LocationOptions): string {
  if (location?.startsWith("s3://") !== true) {
    if (endpoint !== undefined) throw invalid("--endpoint needs a location of the form s3://BUCKET/PREFIX");
    if (location === undefined) return "";
    if (location.startsWith("/")) return cleanPath(location);
    throw invalid("invalid location: it must be s3://BUCKET/PREFIX or an absolute path");
  }
  const server = endpoint ?? `s3.${region === undefined ? "" : `${region}.`}amazonaws.com`;
  const url = URL.parse(server.includes("://") ? server : `https://${server}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
    throw invalid("invalid --endpoint: it must be https://HOST or https://HOST:PORT, without a path or credentials");
  return `s3:${url.origin}/${location.slice("s3://".length).replace(/\/+$/, "")}`;
}
