// Builds the confined command line of one restic run. Secrets go in its environment, which contains nothing else of the
// daemon's except the proxy settings.

import type { ConfinedMount, ConfinedProgram } from "../../../native/index.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import { isSftp, sftpSettingsOf } from "../../../proto/model/volume/sftp.ts";
import { repositoryError } from "./failure.ts";
import { SSH_HOST, SSH_OPTION, sshFiles } from "./ssh.ts";
import type { RunDirs } from "./workspace.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Invocation {
  readonly args: readonly string[];
  /**
   * "read" takes no lock, so it works with read-only credentials and beside stale locks. "extract" also gets no shared
   * cache, because it creates files with names that the repository chooses.
   */
  readonly access: "extract" | "read" | "write";
  readonly mounts?: readonly ConfinedMount[];
}

const CA_FILE = "ca.pem";
const PROXY_VARIABLES = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"].flatMap((name) => [name, name.toLowerCase()]);
const S3_URL = /^s3:(?:https?:\/\/)?[^\s/@?#]+\/[^\s/]/;

/** Rejects restic's other backends, which run programs or look for credentials of their own. */
export function checkRepository(repository: BackupRepository): void {
  const { accessKeyId, password, secretAccessKey, url } = repository;
  if (isSftp(repository)) sftpSettingsOf(repository);
  const fail = (text: string): never => {
    throw repositoryError({ url: url.replace(/\/\/[^/]*@/, "//") }, { code: "InvalidArgument", text });
  };
  if ([url, accessKeyId, secretAccessKey, password, repository.region].some((text) => text.includes("\0")))
    fail("its settings must not contain NUL characters");
  const isS3 = !isDirectory(repository) && !isSftp(repository);
  if (isS3 && !S3_URL.test(url))
    fail("expected s3:https://HOST/BUCKET[/PREFIX], sftp://USER@HOST/PATH or the absolute path of a directory");
  // Without them, restic would query the metadata service of a cloud.
  if (isS3 && (accessKeyId === "" || secretAccessKey === "")) fail("S3 needs an access key ID and a secret access key");
  if (password === "") fail("its key is missing; set the passphrase with 'tsswarm volume destination update'");
}

export function isDirectory({ url }: BackupRepository): boolean {
  return url.startsWith("/");
}

/** The files that the program expects in its scratch directory, by name. */
export function scratchFiles(repository: BackupRepository): Readonly<Record<string, string>> {
  if (isSftp(repository)) return sshFiles(sftpSettingsOf(repository));
  return repository.caPem === "" ? {} : { [CA_FILE]: repository.caPem };
}

export function resticProgram(
  repository: BackupRepository,
  { access, args, mounts = [] }: Invocation,
  host: RunDirs & { readonly environment: Environment },
): Omit<ConfinedProgram, "path"> {
  const isLocal = isDirectory(repository);
  const remote = isSftp(repository) ? `sftp:${SSH_HOST}:${sftpSettingsOf(repository).path}` : repository.url;
  const { cache } = host;
  const env = {
    ...Object.fromEntries(PROXY_VARIABLES.map((name) => [name, host.environment[name] ?? ""])),
    RESTIC_REPOSITORY: isLocal ? "/repository" : remote,
    RESTIC_PASSWORD: repository.password,
    RESTIC_CACHE_DIR: access === "extract" ? "/scratch/cache" : "/cache",
    RESTIC_PROGRESS_FPS: "1",
    AWS_ACCESS_KEY_ID: repository.accessKeyId,
    AWS_SECRET_ACCESS_KEY: repository.secretAccessKey,
    AWS_DEFAULT_REGION: repository.region,
    // Unlike --cacert, this adds to the authorities in the system's directory.
    ...(repository.caPem !== "" && { SSL_CERT_FILE: `/scratch/${CA_FILE}` }),
    // The program's own /tmp is in memory.
    TMPDIR: cache === undefined ? "/tmp" : "/scratch",
    TZ: "UTC",
    USER: "root",
  };
  return {
    args: [
      ...(isSftp(repository) ? [SSH_OPTION] : []),
      ...(access === "write" ? [] : ["--no-lock"]),
      ...(cache === undefined ? ["--no-cache"] : []),
      ...args,
    ],
    env: Object.fromEntries(Object.entries(env).filter(([, value]) => value !== "")),
    network: !isLocal,
    ignoreLabels: access === "extract",
    // A user waits for the other calls, and their time limit must hold on a busy node.
    lowPriority: ["backup", "check", "prune"].includes(args[0] ?? ""),
    mounts: [
      { source: host.scratch, target: "/scratch", writable: true },
      ...(access === "extract" || cache === undefined ? [] : [{ source: cache, target: "/cache", writable: true }]),
      ...(isLocal ? [{ source: repository.url, target: "/repository", writable: access === "write" }] : []),
      ...mounts,
    ],
  };
}
