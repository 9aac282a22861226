// Turns a route's maintenance mode on or off.

import { optionFile, siteNames } from "../../../../../proto/model/routes/routes.ts";
import { setRouteMaintenance } from "../../../../client/operations/route/maintenance-mode.ts";
import { currentService } from "../../../../client/operations/service/change.ts";
import type { MaintenanceModeAction } from "../../../api/actions.ts";
import { text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { readService } from "../target.ts";
import { requireRoute } from "./route.ts";

export const MAINTENANCE_MODE: ActionHandler<MaintenanceModeAction> = {
  writes: ["setRouteMaintenance"],
  parse: ({ enabled, route, service }) => ({
    kind: "maintenance",
    service: text(service, "service"),
    route: text(route, "route"),
    enabled: enabled === true,
  }),
  read: readService,
  command: ({ enabled, route }) => ({ words: ["route", "maintenance", enabled ? "on" : "off"], target: route }),
  plan: async ({ client }, { enabled, route, service }) => {
    const found = requireRoute((await currentService(client, service)).spec, route);
    const page = optionFile(found, "config");
    return {
      note: enabled
        ? `Requests get status 503${page && ` and the page ${page}`}. The tasks keep running. It lasts through deploys, until you turn it off.`
        : "Requests are served again.",
      changes: siteNames(found).map((site) => `~ route ${site}: maintenance ${enabled ? "on" : "off"}`),
    };
  },
  run: async ({ client, print }, { enabled, route: ref }) => {
    await setRouteMaintenance(client, { ref, enabled }, ({ message }) => print(message));
    return { kind: "done" };
  },
};
