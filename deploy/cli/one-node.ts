// Names the node when a command that sees only one node goes through a context or --node, where its output could pass
// for the whole cluster's. The line goes to stderr, so that scripts read what they read on the node.

import { isFromDaemon } from "../client/errors.ts";
import { type Context, inform } from "./context.ts";
import { commandAliases } from "./short-forms.ts";

/** Each command, by its full name, with the command that covers the cluster if there is one. */
export const ONE_NODE_COMMANDS: ReadonlyMap<string, string | undefined> = new Map([
  ["builder du", undefined],
  ["builder prune", undefined],
  ["container inspect", undefined],
  ["container ls", "service ls"],
  ["container port", undefined],
  ["container prune", undefined],
  ["container stats", "service stats"],
  ["image history", undefined],
  ["image inspect", undefined],
  ["image ls", undefined],
  ["image prune", "system prune --cluster"],
  ["system df", "system df --cluster"],
  ["system prune", "system prune --cluster"],
  ["volume inspect", "volume ls --cluster"],
  ["volume ls", "volume ls --cluster"],
  ["volume prune", undefined],
]);

/** `name` is the command's path without the program, and `argv` its normalized command line. */
export async function nameNode(
  context: Context,
  { argv, name }: { readonly name: string; readonly argv: readonly string[] },
): Promise<void> {
  const [fullName = name] = commandAliases(name);
  if (!ONE_NODE_COMMANDS.has(fullName) || argv.includes("--cluster") || !(await context.isRemote())) return;
  // A deployer's images are the same through every manager.
  if (fullName.startsWith("image ") && (await context.isLimitedUser())) return;
  const wider = ONE_NODE_COMMANDS.get(fullName);
  const next = wider === undefined ? "For another: tsswarm --node NODE ..." : `For the cluster: tsswarm ${wider}`;
  inform(context, `Only on ${await nodeTitle(context)}. ${next}`);
}

async function nodeTitle({ local, signal, target }: Context): Promise<string> {
  try {
    const { description, nodeId } = await (await local()).info({ nodeIdOnly: true }, { signal });
    return `node ${description?.hostname || (target?.node ?? nodeId)}`;
  } catch (error) {
    // The command itself may still be answered. Without a connection, it would only wait and fail a second time.
    if (isFromDaemon(error)) return "one node";
    throw error;
  }
}
