// Validates the settings of an SFTP repository. They end up in ssh's files, so only plain names and keys are accepted.
// Errors never repeat the text, which may hold a secret.

import { invalid } from "../../base/errors.ts";
import type { BackupRepository } from "../../gen/backup-specs.ts";
import { SSH_KEY } from "../../base/size-limits.ts";

export interface SftpSettings {
  readonly user: string;
  readonly host: string;
  readonly port: number;
  /** Absolute, or "./PATH" below the directory in which the user starts. */
  readonly path: string;
  readonly privateKey: string;
  /** "ssh-ed25519 AAAA..." */
  readonly hostKeys: readonly string[];
}

const URL_PATTERN =
  /^sftp:\/\/(\w[\w.-]{0,99})@(?:(\w[\w.-]{0,252})|\[([\da-fA-F:.]{2,45})\])(?::(\d{1,5}))?\/(\.?(?:\/[\w.+=,@-]+)+)$/;
/** A line of a .pub file, or of known_hosts without a marker such as @revoked. */
const HOST_KEY = /^(?:[^\s@]+ )?((?:ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d{3}) AAAA[A-Za-z\d+/]{40,}={0,2})(?: .*)?$/;
const PRIVATE_KEY = /^-----BEGIN (OPENSSH |RSA |EC |)PRIVATE KEY-----\n([A-Za-z\d+/=\n]+)-----END \1PRIVATE KEY-----$/;
/** "openssh-key-v1" and the cipher "none", in base64. */
const UNENCRYPTED = "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU";
const PORT_MAX = 65_535;

export function isSftp({ url }: Pick<BackupRepository, "url">): boolean {
  return url.startsWith("sftp://");
}

/** Throws InvalidArgument. */
export function sftpSettingsOf({ ssh, url }: BackupRepository): SftpSettings {
  const [, user, name, address = "", digits = "22", path = ""] = URL_PATTERN.exec(url) ?? [];
  const port = Number(digits);
  if (user === undefined || port < 1 || port > PORT_MAX || path.split("/").includes(".."))
    throw invalid(
      "invalid location: it must be sftp://USER@HOST[:PORT]/PATH, without a password, and with only letters, digits and ._+=,@- in the path",
    );
  return {
    user,
    host: name ?? address,
    port,
    path,
    privateKey: privateKeyOf(ssh?.privateKey ?? ""),
    hostKeys: hostKeysOf(ssh?.hostKey ?? ""),
  };
}

function privateKeyOf(text: string): string {
  if (text === "") throw invalid("an SFTP location needs the user's private key: use --ssh-key-file");
  const [key, kind, body = ""] = PRIVATE_KEY.exec(text.replaceAll("\r", "").trim()) ?? [];
  if (key === undefined || text.length > SSH_KEY.max || (kind === "OPENSSH " && !body.startsWith(UNENCRYPTED)))
    throw invalid(
      `invalid --ssh-key-file: it must be a private key without a passphrase; create one with "ssh-keygen -t ed25519 -N ''"`,
    );
  return key;
}

function hostKeysOf(text: string): readonly string[] {
  const where = `a line such as "ssh-ed25519 AAAA..." from the server's /etc/ssh/ssh_host_ed25519_key.pub`;
  const lines = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  if (lines.length === 0) throw invalid(`an SFTP location needs the server's public key: use --host-key with ${where}`);
  const keys = lines.flatMap((line) => HOST_KEY.exec(line)?.[1] ?? []);
  if (keys.length < lines.length || text.length > SSH_KEY.max) throw invalid(`invalid --host-key: it must be ${where}`);
  return keys;
}
