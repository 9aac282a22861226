// The encryption flags of `swarm init` and `swarm update`.

import type { Command } from "commander";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { untilTunnelConfigured } from "../../client/operations/swarm/tunnel.ts";
import { type Context, print } from "../context.ts";
import { addSwitch, parseIntegerFlag, validatedBy } from "../options.ts";
import { leaveInBackground } from "../progress.ts";

export interface EncryptionOptions {
  readonly encryptDataPath?: boolean | undefined;
  readonly tunnelPort?: string | undefined;
}

export function addEncryptionFlags(command: Command): void {
  addSwitch(command, {
    flag: "--encrypt-data-path",
    help: "Encrypt the traffic of all overlay networks between nodes, including ingress (default true in a new cluster)",
  });
  command.option(
    "--tunnel-port <uint32>",
    `UDP port for encrypted traffic between nodes (1024 - 65535) (default ${DEFAULTS.tunnelPort})`,
    validatedBy(port),
  );
}

/** Returns only the settings that the flags change. */
export function encryptionOf({ encryptDataPath, tunnelPort }: EncryptionOptions): Partial<ClusterSpec> {
  return {
    ...(encryptDataPath === undefined ? {} : { encryptDataPath }),
    ...(tunnelPort === undefined ? {} : { tunnelPort: port(tunnelPort) }),
  };
}

/** Call it after the settings were stored. Throws FailedPrecondition if a node does not apply them. */
export async function untilEncryptionApplied(context: Context, options: EncryptionOptions): Promise<void> {
  const { encryptDataPath, tunnelPort } = options;
  if (encryptDataPath === undefined && tunnelPort === undefined) return;
  const isOn = encryptDataPath === true;
  try {
    await untilTunnelConfigured(context, { isOn });
    if (isOn) print(context, "All overlay traffic between nodes is encrypted.");
  } catch (error) {
    leaveInBackground(context, error, "Use `tsswarm swarm tunnel-key` to check progress.");
  }
}

function port(text: string): number {
  return parseIntegerFlag(text, { flag: "--tunnel-port", min: 1_024, max: 65_535 });
}
