// The flags that say where a repository is and what opens it. Secrets are read only from files or standard input.

import type { Command } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import { BACKUP_CREDENTIAL, CA_BUNDLE, SSH_KEY, withinLimit } from "../../../../proto/base/size-limits.ts";
import { isSftp } from "../../../../proto/model/volume/sftp.ts";
import type { Context } from "../../context.ts";
import { readContent } from "../../secrets/content.ts";
import { decodeText } from "../../../../proto/base/text-file.ts";

export interface LocationOptions {
  readonly endpoint?: string;
  readonly region?: string;
  readonly caFile?: string;
  readonly accessKeyId?: string;
  readonly secretAccessKeyFile?: string;
  readonly sshKeyFile?: string;
  readonly hostKey?: string;
  readonly passphraseFile?: string;
}

/** The command adds `--passphrase-file` itself. */
export function addLocationFlags(command: Command): Command {
  return command
    .option("--endpoint <string>", "URL of the S3 server (default: Amazon S3)")
    .option("--region <string>", "Region of the bucket")
    .option("--ca-file <file>", "Also trust the CA certificates in this file")
    .option("--access-key-id <string>", "S3 access key ID")
    .option("--secret-access-key-file <file>", "Read the S3 secret access key from this file, or - for STDIN")
    .option("--ssh-key-file <file>", "Read the SFTP user's private key from this file, or - for STDIN")
    .option("--host-key <string>", 'Public key of the SFTP server ("ssh-ed25519 AAAA...")');
}

/** What is not given stays empty. Throws InvalidArgument. */
export async function readRepository(
  context: Context,
  location: string | undefined,
  options: LocationOptions,
): Promise<BackupRepository> {
  const { accessKeyId = "", caFile, hostKey, passphraseFile, region = "", secretAccessKeyFile, sshKeyFile } = options;
  if ([caFile, passphraseFile, secretAccessKeyFile, sshKeyFile].filter((path) => path === "-").length > 1)
    throw invalid("only one file can be read from STDIN");
  const read = async (path: string | undefined, what: string): Promise<string> =>
    path === undefined
      ? ""
      : decodeText(
          await readContent(context, path, { what, bytesMax: CA_BUNDLE.max }),
          `the ${what} in ${path === "-" ? "stdin" : path}`,
        ).trim();
  const hasSsh = sshKeyFile !== undefined || hostKey !== undefined;
  if (hasSsh && location !== undefined && !isSftp({ url: location }))
    throw invalid("--ssh-key-file and --host-key need a location of the form sftp://USER@HOST/PATH");
  const ssh = {
    privateKey: withinLimit(await read(sshKeyFile, "SSH key"), SSH_KEY, `--ssh-key-file ${sshKeyFile}`),
    hostKey: hostKey ?? "",
  };
  // An update would keep the stored key, and report success.
  if (hostKey === "" || (sshKeyFile !== undefined && ssh.privateKey === ""))
    throw invalid("--ssh-key-file and --host-key must not be empty");
  return BackupRepository.create({
    url: urlOf(location, options),
    accessKeyId,
    region,
    secretAccessKey: withinLimit(
      await read(secretAccessKeyFile, "secret access key"),
      BACKUP_CREDENTIAL,
      `--secret-access-key-file ${secretAccessKeyFile}`,
    ),
    caPem: await read(caFile, "CA file"),
    ssh: hasSsh ? ssh : undefined,
  });
}

/** Errors do not repeat the text, which may hold credentials. */
function urlOf(location: string | undefined, { endpoint, region }: LocationOptions): string {
  if (location?.startsWith("s3://") !== true) {
    if (endpoint !== undefined) throw invalid("--endpoint needs a location of the form s3://BUCKET/PREFIX");
    if (location === undefined) return "";
    if (location.startsWith("/")) return cleanPath(location);
    // restic marks an absolute path with a second slash.
    const [, server, path] = /^(sftp:\/\/[^/]*)(\/.*)$/.exec(location) ?? [];
    if (path !== undefined) return `${server}/${path.startsWith("/./") ? "." : ""}${cleanPath(path)}`;
    throw invalid("invalid location: it must be s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or an absolute path");
  }
  const server = endpoint ?? `s3.${region === undefined ? "" : `${region}.`}amazonaws.com`;
  const url = URL.parse(server.includes("://") ? server : `https://${server}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
    throw invalid("invalid --endpoint: it must be https://HOST or https://HOST:PORT, without a path or credentials");
  return `s3:${url.origin}/${location.slice("s3://".length).replace(/\/+$/, "")}`;
}
