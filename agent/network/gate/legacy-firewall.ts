// Detects a ufw or firewalld whose rules are in iptables-legacy, from which they cannot be copied.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { errorText, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { findInstalled, isInstalled } from "../../../proto/base/installed.ts";

const LIMITS = { timeout: 20_000, maxBuffer: 256 * 1_024 * 1_024 } as const;

/** Throws if there is one, or if that is unknown. */
export async function checkNoLegacyFirewall(): Promise<void> {
  const program = findInstalled("iptables-legacy-save", process.env);
  if (program === undefined || !["ufw", "firewalld"].some((name) => isInstalled(name, process.env))) return;
  const { stdout } = await promisify(execFile)(program, ["-t", "filter"], LIMITS).catch((cause: unknown) => {
    throw unavailable(`cannot list the rules of iptables-legacy: ${errorText(cause)}`);
  });
  if (/^:(?:ufw-user-input|INPUT_ZONES) /m.test(stdout))
    throw preconditionError("it uses iptables-legacy; switch the host to iptables-nft");
}
