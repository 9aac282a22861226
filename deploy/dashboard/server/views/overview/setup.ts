// Finds which of a new cluster's first steps are done.

import { ownsStack } from "../../../../../proto/model/users/permissions.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { NoParams } from "../../../api/common.ts";
import type { Setup } from "../../../api/overview.ts";
import { currentUser } from "../../cluster/identity.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import type { ViewHandler } from "../../handlers.ts";

export const SETUP: ViewHandler<NoParams, Setup | null> = {
  everyMs: 5_000,
  dependsOn: (snapshot) => Object.values(stepsIn(snapshot)),
  load: async ({ control, isPast, signal, snapshot }) => {
    if (isPast) return null;
    const user = await currentUser(control, signal);
    if (user !== undefined && !ownsStack(user, undefined)) return null;
    const [{ spec }, { destinations }, { webhooks }] = await Promise.all([
      control.getCluster({}, { signal }),
      collectPages(control.listBackupDestinations({}, { signal })),
      control.listWebhooks({}, { signal }),
    ]);
    return {
      ...stepsIn(snapshot),
      certificates: spec?.acme?.agreeTos === true,
      backups: destinations.some(({ scheduled }) => scheduled > 0),
      alerts: webhooks.length > 0,
    };
  },
};

function stepsIn({ nodes, services }: Snapshot): Pick<Setup, "node" | "service"> {
  return { node: nodes.size > 1, service: services.size > 0 };
}
