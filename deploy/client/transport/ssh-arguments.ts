// The arguments that make the system's ssh run a command on another host.

import { shellWord } from "../../../proto/base/shell.ts";
import type { SshEndpoint } from "../contexts/endpoint.ts";

const OPTIONS = ["-T", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"];

/** The exit status with which ssh reports its own failures. */
export const SSH_FAILED = 255;

/** ssh passes one string to the remote login shell, so the words of `command` are quoted for it. */
export function sshArguments(
  { host, port, user }: SshEndpoint,
  { command, mayPrompt }: { readonly command: readonly string[]; readonly mayPrompt: boolean },
): readonly string[] {
  return [
    ...OPTIONS,
    ...(mayPrompt ? [] : ["-o", "BatchMode=yes"]),
    ...(user === undefined ? [] : ["-l", user]),
    ...(port === undefined ? [] : ["-p", String(port)]),
    "--",
    host,
    ...command.map(shellWord),
  ];
}
