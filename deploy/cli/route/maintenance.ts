// `tsswarm route maintenance`.

import type { Command } from "commander";
import { ROUTE_MAINTENANCE } from "../../../proto/model/routes/features.ts";
import { type Context, print } from "../context.ts";
import { requireFeature } from "../../client/compatibility.ts";
import { forEachRef } from "../refs.ts";
import { untilApplied } from "./wait.ts";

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
        const control = await context.control();
        await forEachRef(context, refs, async (ref) => {
          const request = { ref, enabled: mode === "on" };
          const { serviceId } = await control.setRouteMaintenance(request, { signal: context.signal });
          await untilApplied(context, [serviceId]);
          print(context, ref);
        });
      });
}
