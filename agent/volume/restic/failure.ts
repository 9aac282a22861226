// Turns restic's error output into an error that names the fix. restic 0.14 exits with 1 for every cause.

import type { ConfinedExit } from "../../../native/index.ts";
import { type ErrorCode, SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";

const DETAIL_CHARS_MAX = 300;
/** restic prints no secrets itself, but a server could. Shorter ones also occur in ordinary words. */
const SECRET_CHARS_MIN = 12;
const STACK_FRAME = /^\t|^[\w./-]+\.[\w.()*]+$/;

/** It is the `repository` detail of the error. */
export type Cause = "busy" | "damaged" | "full" | "no bucket" | "no repository" | "wrong password" | "other";

interface Rule {
  readonly pattern: RegExp;
  readonly code: ErrorCode;
  readonly cause?: Cause;
  readonly text: string;
  /** restic's own words add something. */
  readonly quotes?: true;
}

const RULES: readonly Rule[] = [
  {
    pattern: /repository is already locked/,
    code: "Unavailable",
    cause: "busy",
    text: "another restic process has locked it; the lock of a killed process expires after 30 minutes, or see 'tsswarm volume destination unlock --help'",
  },
  {
    pattern: /wrong password or no key found/,
    code: "FailedPrecondition",
    cause: "wrong password",
    text: "the cluster's key does not open it; if the key was removed or the repository replaced, run 'tsswarm volume destination update'",
  },
  {
    pattern: /specified bucket does not exist|NoSuchBucket/,
    code: "NotFound",
    cause: "no bucket",
    text: "the bucket does not exist; create it, or correct the URL",
  },
  {
    pattern: /unable to open config file: .*(?:(?:key|file) does not exist|no such file)|repository does not exist/,
    code: "NotFound",
    cause: "no repository",
    text: "there is no repository; check the URL, and that a directory is mounted on this node",
  },
  {
    pattern: /^mounting .*: no such file or directory/,
    code: "NotFound",
    text: "the directory does not exist on this node; mount it at the same path on every node",
  },
  {
    pattern:
      /(?:Save\(<|\/repository\/|PutObject|sftp).*(?:no space left|quota|storage cap|minimum free|insufficient storage)/i,
    code: "ResourceExhausted",
    cause: "full",
    text: "it is full; remove backups with 'tsswarm volume destination rm-backup', and free their space with 'tsswarm trash purge' and 'tsswarm volume destination prune'",
  },
  {
    pattern:
      /index is not complete|packs from index missing|not found in (?:the )?(?:index|repository)|ciphertext verification failed|<data\/.*(?:no such file|does not exist)/,
    code: "FailedPrecondition",
    cause: "damaged",
    text: "a backup needs data that is missing or corrupt; 'tsswarm volume destination check' lists the damaged backups",
    quotes: true,
  },
  {
    pattern: /Access Denied|Access Key Id|request signature|security token|Forbidden/i,
    code: "FailedPrecondition",
    text: "the server denied access; check the access key, its secret, its permissions and the region",
    quotes: true,
  },
  {
    pattern: /\bssh: (?:command )?not found/,
    code: "FailedPrecondition",
    text: "ssh is not installed on this node; run 'apt install openssh-client' or 'dnf install openssh-clients'",
  },
  {
    pattern: /Host key verification failed|REMOTE HOST IDENTIFICATION HAS CHANGED/,
    code: "FailedPrecondition",
    text: "the server's host key is not the pinned one; if it was changed on purpose, give the new one with --host-key",
  },
  {
    pattern: /Permission denied \(/,
    code: "FailedPrecondition",
    text: "the server rejected the SSH key; check the user, and add the public key to its authorized_keys",
  },
  {
    pattern: /ssh: (?:connect to host|Could not resolve)|subsystem request failed|banner exchange|kex_exchange/,
    code: "Unavailable",
    text: "the SFTP server cannot be reached; check the host, the port and the network",
    quotes: true,
  },
  {
    pattern: /x509:/,
    code: "FailedPrecondition",
    text: "the server's certificate is not trusted; check the host name, or specify its CA certificate",
    quotes: true,
  },
  {
    pattern: /dial tcp|proxyconnect|connection (?:reset|refused)|i\/o timeout|HTTP response to HTTPS client/,
    code: "Unavailable",
    text: "the server cannot be reached; check the URL, the network and the daemon's proxy settings",
    quotes: true,
  },
  {
    pattern: /^unable to remove .* from the repository/,
    code: "FailedPrecondition",
    text: "the storage did not delete a file; check that the credentials may delete files, and any object lock",
    quotes: true,
  },
  { pattern: /read-only file system/, code: "FailedPrecondition", text: "the directory is read-only on this node" },
  { pattern: /no space left on device/, code: "ResourceExhausted", text: "a disk is full; free space", quotes: true },
];

export function resticFailure(repository: BackupRepository, exit: ConfinedExit): SwarmError {
  const lines = linesOf(repository, exit.stderr);
  const text = `restic exited with status ${exit.code}: ${lines.slice(-3).map(quote).join("; ")}`;
  return knownFailure(repository, lines) ?? repositoryError(repository, { code: "Unavailable", text });
}

/** For a process that had to be stopped. */
export function stoppedFailure(
  repository: BackupRepository,
  { stderr, why }: { readonly why: string; readonly stderr: string },
): SwarmError {
  const lines = linesOf(repository, stderr);
  const last = lines.slice(-1).map((line) => ` (${quote(line)})`);
  const text = `${why}; check that the storage is reachable from this node${last.join("")}`;
  return knownFailure(repository, lines) ?? repositoryError(repository, { code: "DeadlineExceeded", text });
}

/** The last lines are the most relevant, because earlier ones report attempts that were repeated. */
function knownFailure(repository: BackupRepository, lines: readonly string[]): SwarmError | undefined {
  for (const line of lines.toReversed()) {
    const rule = RULES.find(({ pattern }) => pattern.test(line));
    if (rule !== undefined)
      return repositoryError(repository, { ...rule, text: rule.quotes ? `${rule.text} (${quote(line)})` : rule.text });
  }
  return undefined;
}

function linesOf({ password, secretAccessKey }: BackupRepository, stderr: string): readonly string[] {
  return [password, secretAccessKey]
    .filter((secret) => secret.length >= SECRET_CHARS_MIN)
    .reduce((text, secret) => text.replaceAll(secret, "<secret>"), stderr)
    .split("\n")
    .filter((line) => line.trim() !== "" && !STACK_FRAME.test(line));
}

function quote(line: string): string {
  return sanitizeLine(line.replace(/^Fatal: |^.* retrying after \S+: /, "")).slice(0, DETAIL_CHARS_MAX);
}

export function repositoryError(
  { url }: Pick<BackupRepository, "url">,
  { cause = "other", code, text }: Pick<Rule, "cause" | "code" | "text">,
): SwarmError {
  return new SwarmError(code, `repository ${sanitizeLine(url)}: ${text}`, { details: { repository: cause } });
}

export function hasCause(error: unknown, cause: Cause): boolean {
  return isSwarmError(error) && error.details["repository"] === cause;
}
