// `tsswarm swarm join-token`: prints the command that joins another host to the cluster.

import { SwarmError } from "../../../proto/base/errors.ts";
import { type Context, print } from "../context.ts";
import { retryOnConflict } from "../retry-conflict.ts";

type Role = "worker" | "manager";

/** The instructions that init and join-token print. */
export function joinTokenText(role: Role, join: { readonly token: string; readonly addr: string }): string {
  return `To add a ${role} to this swarm, run the following command:\n\n    tsswarm swarm join --token ${join.token} ${join.addr}\n\n`;
}

export async function showJoinToken(
  context: Context,
  options: { readonly role: string; readonly quiet?: boolean; readonly rotate?: boolean },
): Promise<void> {
  const { role } = options;
  if (role !== "worker" && role !== "manager")
    throw new SwarmError("InvalidArgument", `unknown role ${role}: it must be worker or manager`);
  const { signal } = context;
  const control = await context.control();
  const rotated = { spec: undefined, rotateWorkerToken: role === "worker", rotateManagerToken: role === "manager" };
  const cluster = await retryOnConflict(async () => {
    const found = await control.getCluster({}, { signal });
    if (options.rotate !== true) return found;
    return control.updateCluster({ version: found.meta?.version ?? 0, ...rotated }, { signal });
  });
  if (options.rotate === true && options.quiet !== true) print(context, `Successfully rotated ${role} join token.\n`);
  const token = (role === "worker" ? cluster.rootCa?.joinTokenWorker : cluster.rootCa?.joinTokenManager) ?? "";
  if (options.quiet === true) {
    print(context, token);
    return;
  }
  const info = await (await context.local()).info({}, { signal });
  print(context, joinTokenText(role, { token, addr: info.advertiseAddr }));
}
