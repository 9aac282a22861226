// Checks that this daemon is its host's service, and reboots the host.

import { type ExecException, execFile } from "node:child_process";
import { promisify } from "node:util";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";

const SYSTEMCTL_MS = 30_000;

export interface Systemd {
  /** Whether this very process is tsswarmd.service, and that starts at boot. A lab node never is. */
  runsDaemon(): Promise<boolean>;
  reboot(): Promise<void>;
}

export function hostSystemd({ env, pid }: Pick<NodeJS.Process, "env" | "pid">): Systemd {
  const systemctl = async (...args: readonly string[]): Promise<string> =>
    (await promisify(execFile)("systemctl", args, { env, timeout: SYSTEMCTL_MS })).stdout;
  return {
    runsDaemon: async () => {
      if (env["INVOCATION_ID"] === undefined) return false;
      const shown = await systemctl("show", "--property=MainPID,UnitFileState", "tsswarmd.service").catch(() => "");
      return [`MainPID=${pid}`, "UnitFileState=enabled"].every((line) => shown.split("\n").includes(line));
    },
    reboot: async () => {
      await systemctl("reboot").catch((error: unknown) => {
        // The shutdown may kill systemctl before it exits.
        if (!(error as ExecException).signal) throw preconditionError(`cannot reboot: ${errorText(error).trim()}`);
      });
    },
  };
}

export async function requireSystemd(systemd: Systemd): Promise<void> {
  if (await systemd.runsDaemon()) return;
  throw preconditionError(
    'systemd does not run this daemon, or does not start it at boot: run "systemctl enable --now tsswarmd" on the node',
  );
}
