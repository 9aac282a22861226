// The `doctor` check of the host's firewall.

import { type KernelCheck, firewallProblem } from "../../../native/index.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { storedClusterPort } from "./ports.ts";

/** Returns no check unless the user is root. */
export async function checkFirewall(stateDir: string, signal: AbortSignal): Promise<readonly KernelCheck[]> {
  if (process.getuid?.() !== 0) return [];
  const defaultPort = DEFAULTS.clusterPort;
  const problem = await firewallProblem({ port: storedClusterPort(stateDir) ?? defaultPort, defaultPort }, signal);
  const detail = problem ?? "accepts rules for containers";
  return [{ name: "firewall", optional: true, ok: problem === undefined, detail }];
}
