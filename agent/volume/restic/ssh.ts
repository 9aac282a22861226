// Configures the ssh that restic starts for an SFTP repository. Its command line is constant, it shares restic's
// confinement, and it uses none of the host's settings or keys.

import type { SftpSettings } from "../../../proto/model/volume/sftp.ts";

/** What restic and ssh call the server. */
export const SSH_HOST = "destination";
export const SSH_OPTION = "--option=sftp.command=sh /scratch/connect";
/** restic stops reading the program's errors when it exits, and on a busy host would lose the reason for a failure. */
const CONNECT = `ssh -F /scratch/ssh_config -s ${SSH_HOST} sftp || { status=$?; sleep 1; exit $status; }\n`;

/** The files to write in /scratch, by name. */
export function sshFiles({ host, hostKeys, port, privateKey, user }: SftpSettings): Readonly<Record<string, string>> {
  const config = {
    HostName: host,
    Port: port,
    User: user,
    BatchMode: "yes",
    PreferredAuthentications: "publickey",
    IdentitiesOnly: "yes",
    IdentityFile: "/scratch/ssh_key",
    StrictHostKeyChecking: "yes",
    HostKeyAlias: SSH_HOST,
    UserKnownHostsFile: "/scratch/known_hosts",
    GlobalKnownHostsFile: "/dev/null",
    UpdateHostKeys: "no",
    CheckHostIP: "no",
    ConnectTimeout: 20,
    ServerAliveInterval: 30,
    ServerAliveCountMax: 6,
    // Hides the server's banner.
    LogLevel: "ERROR",
  };
  return {
    connect: CONNECT,
    ssh_config: Object.entries(config)
      .map(([name, value]) => `${name} ${value}\n`)
      .join(""),
    ssh_key: `${privateKey}\n`,
    known_hosts: hostKeys.map((key) => `${SSH_HOST} ${key}\n`).join(""),
  };
}
