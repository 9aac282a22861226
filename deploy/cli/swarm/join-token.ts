// `tsswarm swarm join-token`: prints the command that joins another host to the cluster.

import type { Command } from "commander";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { NS_PER_MS, durationNs } from "../../../proto/base/units.ts";
import { USES_MAX } from "../../../proto/model/stored-join-token.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { changeCluster } from "../../client/operations/swarm/change.ts";
import { type Context, print } from "../context.ts";
import { collect, labelsOf, parseIntegerFlag } from "../options.ts";
import { createJoinToken } from "../../client/operations/swarm/join-token.ts";

type Role = "worker" | "manager";

interface Options {
  readonly quiet?: boolean;
  readonly rotate?: boolean;
  /** In milliseconds. */
  readonly expires?: number;
  readonly uses?: number;
  readonly label?: readonly string[];
}

interface Shown {
  readonly token: string;
  readonly note: string | undefined;
}

const LIFETIME_MS = 86_400_000;

/** The instructions that init and join-token print. */
export function joinTokenText(role: Role, join: { readonly token: string; readonly addr: string }): string {
  return `To add a ${role} to this swarm, run the following command:\n\n    tsswarm swarm join --token ${join.token} ${join.addr}\n\n`;
}

export function addJoinToken(swarm: Command, context: Context): void {
  swarm
    .command("join-token")
    .description("Manage join tokens")
    .argument("<(worker|manager)>")
    .option("-q, --quiet", "Only display token")
    .option("--rotate", "Rotate join token")
    .option("--expires <duration>", "Create a temporary token with this lifetime (default 24h)", lifetimeOf)
    .option("--uses <uint>", "Create a temporary token for this many nodes (default unlimited)", (text) =>
      parseIntegerFlag(text, { flag: "--uses", min: 1, max: USES_MAX }),
    )
    .option("--label <list>", "Create a temporary token that gives its nodes this label", collect)
    .action((role: string, options: Options) => showJoinToken(context, role, options));
}

function lifetimeOf(text: string): number {
  const ns = durationNs(text, "compose");
  if (ns !== undefined) return Math.round(ns / NS_PER_MS);
  throw invalid(`invalid duration "${text}": use a form such as 30m, 1h or 7d`);
}

async function showJoinToken(context: Context, role: string, options: Options): Promise<void> {
  if (role !== "worker" && role !== "manager") throw invalid(`unknown role ${role}: it must be worker or manager`);
  const isTemporary = (options.expires ?? options.uses ?? options.label) !== undefined;
  const { token, note } = await (isTemporary ? temporaryToken : permanentToken)(context, role, options);
  if (options.quiet === true) {
    print(context, token);
    return;
  }
  if (note !== undefined) print(context, `${note}\n`);
  const info = await (await context.local()).info({}, { signal: context.signal });
  print(context, joinTokenText(role, { token, addr: info.advertiseAddr }));
}

async function temporaryToken(context: Context, role: Role, options: Options): Promise<Shown> {
  if (options.rotate === true) throw invalid("--rotate cannot be combined with --expires, --uses or --label");
  const { expires: lifetimeMs = LIFETIME_MS, uses } = options;
  const { id, token } = await createJoinToken(context, { role, lifetimeMs, uses, labels: labelsOf(options.label) });
  return { token, note: `Created join token ${id}. It cannot be displayed again.` };
}

async function permanentToken(context: Context, role: Role, { rotate = false }: Options): Promise<Shown> {
  const rotated = { rotateWorkerToken: role === "worker", rotateManagerToken: role === "manager" };
  const { after: cluster } = await changeCluster(context, () => (rotate ? rotated : undefined));
  const token = (role === "worker" ? cluster.rootCa?.joinTokenWorker : cluster.rootCa?.joinTokenManager) ?? "";
  if (token === HIDDEN)
    throw new SwarmError(
      "PermissionDenied",
      "reading a join token requires the admin role: ask an admin to run `tsswarm swarm join-token`",
    );
  return { token, note: rotate ? `Successfully rotated ${role} join token.` : undefined };
}
