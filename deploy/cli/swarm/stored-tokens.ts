// `tsswarm swarm token`: lists and revokes stored join tokens.

import type { Command } from "commander";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { joinTokenState } from "../../../proto/model/stored-join-token.ts";
import { type Context, print } from "../context.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";
import { forEachRef } from "../refs.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["ROLE", "Role"],
  ["STATUS", "Status"],
  ["USES", "Uses"],
  ["EXPIRES", "ExpiresAt"],
  ["LABELS", "Labels"],
];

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
