// `tsswarm route maintenance`.

import type { Command } from "commander";
import { ROUTE_MAINTENANCE } from "../../../proto/model/routes/features.ts";
import { requireFeature } from "../../client/compatibility.ts";
import { setRouteMaintenance } from "../../client/operations/route/maintenance.ts";
import { type Context, print } from "../context.ts";
import { printing } from "../progress.ts";
import { forEachRef } from "../refs.ts";

const MODES = {
  on: "Respond to every request for one or more routes with 503 and their error page",
  off: "Serve one or more routes again",
};

export function addMaintenance(parent: Command, context: Context): void {
  const command = parent.command("maintenance").description("Turn maintenance of routes on or off without a deploy");
  for (const [mode, description] of Object.entries(MODES))
    command
      .command(mode)
      .description(description)
      .argument("<route...>")
      .action(async (refs: readonly string[]) => {
        await requireFeature(context, ROUTE_MAINTENANCE);
        await forEachRef(context, refs, async (ref) => {
          await setRouteMaintenance(context, { ref, enabled: mode === "on" }, printing(context));
          print(context, ref);
        });
      });
}
