// Prints what differs between a restored backup and the nodes, and what the operator can do about it.

import { asWarning } from "../../../proto/base/warning.ts";
import type { RestoreStatus } from "../../../proto/gen/restore.ts";
import { APPLY_COMMAND, STATUS_COMMAND } from "../../../proto/model/restore.ts";
import { type Context, print, warn } from "../context.ts";
import { table } from "../../client/describe/table.ts";

export function printDifferences(context: Context, status: RestoreStatus): void {
  const { applying, differences, unknownNodes, unlistedDifferences } = status;
  if (differences.length === 0) print(context, "No reported task differs from the backup.");
  else {
    print(context, `These tasks differ from the backup and ${applying ? "are being stopped" : "are kept"}:`);
    const rows = differences.map(({ name, node, reason, state, taskId }) => [taskId, name, node, state, reason]);
    print(context, table([["ID", "NAME", "NODE", "STATE", "DIFFERENCE"], ...rows]));
    if (unlistedDifferences > 0) print(context, `... and ${unlistedDifferences} more.`);
  }
  const silent = [...status.awaitedNodes, ...status.downNodes.map((name) => `${name} (down)`)];
  if (silent.length > 0)
    print(context, `These nodes have not reported their tasks: ${silent.join(", ")}. See ${STATUS_COMMAND} later.`);
  if (unknownNodes.length > 0)
    print(
      context,
      `These nodes joined after the backup and cannot connect: ${unknownNodes.join(", ")}. Their tasks run until they leave the swarm.`,
    );
  warnOfLostSecrets(context, status);
  if (!applying)
    print(
      context,
      `To remove the tasks that differ, with their anonymous volumes, and start those of the backup, run ${APPLY_COMMAND}.`,
    );
}

export function warnOfLostSecrets(context: Context, { servicesWithoutSecrets }: RestoreStatus): void {
  for (const { secrets, service } of servicesWithoutSecrets)
    warn(
      context,
      asWarning(
        "restore-lacks",
        `WARNING: tasks of service ${service} that are stopped will not come back until 'tsswarm secret set' fills ${secrets.join(", ")}.`,
      ),
    );
}

export function warnOfRoutes(context: Context, { awaitedRouters, closedRoutes, openRoutes }: RestoreStatus): void {
  if (awaitedRouters.length > 0)
    print(
      context,
      `No route is served yet, because these routers may know newer protection than the backup: ${awaitedRouters.join(", ")}. If they do not connect by themselves, run on them what 'tsswarm swarm join-token worker' prints, without leaving first. Remove lost ones with 'tsswarm node rm --force'. Then see ${STATUS_COMMAND}.`,
    );
  if (openRoutes.length > 0)
    warn(
      context,
      asWarning(
        "restore-open-routes",
        `WARNING: no router has reported protection that was added after the backup. Without one, these routes are open to everybody: ${openRoutes.join(", ")}.`,
      ),
    );
  for (const route of closedRoutes) warn(context, asWarning("restore-lacks", `WARNING: route ${route}`));
}
