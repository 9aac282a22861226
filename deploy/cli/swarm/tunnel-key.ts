// `tsswarm swarm tunnel-key`: lists the nodes' public WireGuard keys, or has every node replace its key.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { NodeTunnel } from "../../../proto/gen/tunnel-control.ts";
import { implementationName } from "../../../proto/model/network/encryption.ts";
import { changeCluster } from "../../client/operations/swarm/change.ts";
import { failureOf, untilTunnelKeysRotated } from "../../client/operations/swarm/tunnel.ts";
import { type Context, print, warn } from "../context.ts";
import { table } from "../../client/describe/table.ts";
import { leaveInBackground } from "../progress.ts";

export function addTunnelKey(command: Command, context: Context): void {
  command
    .command("tunnel-key")
    .description("Display or rotate the nodes' WireGuard keys for encrypted networks")
    .option("-d, --detach", "Exit immediately instead of waiting for the rotation to converge")
    .option("--rotate", "Make every node replace its key")
    .action(async ({ detach = false, rotate = false }: { detach?: boolean; rotate?: boolean }) => {
      if (detach && !rotate) throw invalid("--detach requires --rotate");
      await (rotate ? rotateKeys(context, { detach }) : listKeys(context));
    });
}

async function listKeys(context: Context): Promise<void> {
  const { nodes } = await (await context.control()).getTunnel({}, { signal: context.signal });
  const rows = nodes.map((node) => [
    node.name,
    implementationName(node.support),
    node.support?.publicKey || "-",
    statusOf(node),
  ]);
  print(context, table([["NODE", "WIREGUARD", "PUBLIC KEY", "STATUS"], ...rows]));
  for (const problem of nodes.map((node) => node.problem || failureOf(node)))
    if (problem !== "") warn(context, asWarning("node-trouble", `WARNING: ${problem}`));
}

function statusOf({ applied, down, entry, error, problem }: NodeTunnel): string {
  if (problem !== "") return "Unsupported";
  if (entry === undefined) return "Unused";
  if (down) return entry.rotateKey ? "Down, rotates on return" : "Down";
  if (error !== "") return "Failed";
  if (entry.rotateKey) return "Rotating";
  return applied ? "Ready" : "Updating";
}

async function rotateKeys(context: Context, { detach }: { readonly detach: boolean }): Promise<void> {
  await changeCluster(context, () => ({ rotateTunnelKeys: true }));
  print(context, "Rotating the tunnel keys.");
  if (detach) return;
  try {
    await untilTunnelKeysRotated(context, ({ node }) =>
      print(context, sanitizeText(`${node.name}: ${node.entry?.publicKey ?? ""}`)),
    );
    print(context, "Tunnel keys rotated.");
  } catch (error) {
    leaveInBackground(context, error, "Use `tsswarm swarm tunnel-key` to check progress.");
  }
}
