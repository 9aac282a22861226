// Stored join tokens in the CLI: creating one, and `tsswarm swarm token`, which lists and revokes them.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { joinTokenState } from "../../../proto/model/stored-join-token.ts";
import { type Context, print } from "../context.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";
import { forEachRef } from "../refs.ts";

export interface JoinTokenLimits {
  readonly role: "worker" | "manager";
  readonly lifetimeMs: number;
  /** Any number if absent. */
  readonly uses?: number | undefined;
  readonly labels?: Readonly<Record<string, string>>;
}

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["ROLE", "Role"],
  ["STATUS", "Status"],
  ["USES", "Uses"],
  ["EXPIRES", "ExpiresAt"],
  ["LABELS", "Labels"],
];

/** Returns the token's text, and the ID for `revokeJoinToken`. Throws FailedPrecondition if a manager is too old. */
export async function createJoinToken(
  context: Context,
  limits: JoinTokenLimits,
): Promise<{ readonly id: string; readonly token: string; readonly expiresAtMs: number }> {
  const { labels = {}, lifetimeMs, uses = 0 } = limits;
  const role = limits.role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER;
  const control = await context.control();
  const request = { role, lifetimeMs, usesMax: uses, labels };
  const { stored, token } = await control.createJoinToken(request, { signal: context.signal });
  if (stored === undefined) throw new SwarmError("Internal", "the manager did not store the join token");
  return { id: stored.id, token, expiresAtMs: stored.expiresAtMs };
}

export function addTokenCommands(swarm: Command, context: Context): void {
  const command = swarm.command("token").description("List and revoke temporary join tokens");
  command
    .command("ls")
    .alias("list")
    .description("List temporary join tokens")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display IDs")
    .action((options: ListOptions) => list(context, options));
  command
    .command("revoke")
    .description("Revoke temporary join tokens, given by ID or in full")
    .argument("<token...>")
    .action(async (refs: readonly string[]) => {
      const control = await context.control();
      await forEachRef(context, refs, async (ref) => {
        print(context, (await control.revokeJoinToken({ ref }, { signal: context.signal })).id);
      });
    });
}

async function list(context: Context, options: ListOptions): Promise<void> {
  const { nowMs, tokens } = await (await context.control()).listJoinTokens({}, { signal: context.signal });
  const rows = tokens.map((token) => ({
    ID: token.id,
    Role: token.role === NodeRole.MANAGER ? "manager" : "worker",
    Status: joinTokenState(token, nowMs),
    Uses: token.usesMax === 0 ? String(token.uses) : `${token.uses}/${token.usesMax}`,
    ExpiresAt: printUtc(token.expiresAtMs),
    Labels: labelTexts(token.labels).join(","),
  }));
  const labels = tokens.map((token) => token.labels);
  printList(context, { rows, columns: COLUMNS, id: "ID", labels }, options);
}
