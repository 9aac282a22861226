// Listening sockets that systemd hands over (sd_listen_fds(3)). They outlive the daemon, so a container that has one bound keeps it.

import { socketPath } from "../../../native/index.ts";

const FIRST_FD = 3;

export interface Handed {
  readonly fd: number;
  /** Of a unix socket. */
  readonly path: string | undefined;
}

/** Takes what says so out of `env`: it is not meant for programs started by us. */
export function takeHanded(env: NodeJS.ProcessEnv, pid: number): readonly Handed[] {
  const length = Number(env["LISTEN_PID"]) === pid ? Number(env["LISTEN_FDS"]) : 0;
  delete env["LISTEN_PID"];
  delete env["LISTEN_FDS"];
  delete env["LISTEN_FDNAMES"];
  return Array.from({ length }, (_, index) => ({ fd: FIRST_FD + index, path: socketPath(FIRST_FD + index) }));
}
