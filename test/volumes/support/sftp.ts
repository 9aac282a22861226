// A real SFTP server with keys of its own.

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { freePort } from "../../http/support/ports.ts";
import { startSshd } from "../../support/servers/sshd.ts";

export interface SftpServer {
  /** "sftp://root@127.0.0.1:41234" */
  readonly server: string;
  readonly keyFile: string;
  readonly hostKey: string;
  /** The server also has this one, which clients do not prefer. */
  readonly ecdsaHostKey: string;
  readonly stop: () => Promise<void>;
}

/** Writes the private key to `path`, and returns the public one. */
export function createKey(
  path: string,
  { type = "ed25519", passphrase = "" }: { type?: string; passphrase?: string } = {},
): string {
  execFileSync("ssh-keygen", ["-q", "-t", type, "-N", passphrase, "-f", path]);
  return readFileSync(`${path}.pub`, "utf8");
}

/** Sessions start in `dir`. */
export async function serveSftp({
  dir,
  host = "127.0.0.1",
  namespace,
}: {
  readonly dir: string;
  readonly host?: string;
  readonly namespace?: string;
}): Promise<SftpServer> {
  mkdirSync(dir, { mode: 0o700 });
  const address = `${host}:${await freePort()}`;
  createKey(`${dir}/user`);
  const keys = { hostKey: createKey(`${dir}/host`), ecdsaHostKey: createKey(`${dir}/ecdsa`, { type: "ecdsa" }) };
  const options = [
    ...[`ListenAddress=${address}`, `HostKey=${dir}/host`, `HostKey=${dir}/ecdsa`, "AuthenticationMethods=publickey"],
    ...[`AuthorizedKeysFile=${dir}/user.pub`, "Subsystem=sftp internal-sftp", `ForceCommand=internal-sftp -d ${dir}`],
  ];
  return {
    ...keys,
    server: `sftp://root@${address}`,
    keyFile: `${dir}/user`,
    stop: await startSshd({ dir, namespace, options }),
  };
}
