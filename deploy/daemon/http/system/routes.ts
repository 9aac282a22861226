// The system routes: ping, version, info, events and disk usage.

import { NO_MANAGED_PLUGINS } from "../../../../proto/model/volume/drivers.ts";
import { events } from "../events/route.ts";
import type { Route, Routes } from "../route.ts";
import { json } from "../server/response.ts";
import { diskUsage } from "./disk-usage.ts";
import { info } from "./info.ts";
import { version } from "./version.ts";

const SWARM = { none: "inactive", worker: "active/worker", manager: "active/manager", locked: "locked" } as const;

const ping: Route = (_request, { role }) => ({
  kind: "whole",
  status: 200,
  headers: {
    "Builder-Version": "1",
    "Cache-Control": "no-cache, no-store, must-revalidate",
    "Content-Type": "text/plain; charset=utf-8",
    Pragma: "no-cache",
    Swarm: SWARM[role()],
  },
  body: "OK",
});

/** /_ping, every client's first request. Its headers select the API version and the builder. */
const PING_ROUTES: Routes = { "GET /_ping": ping, "HEAD /_ping": ping };

const plugins = notImplemented(NO_MANAGED_PLUGINS);
const checkpoints = notImplemented("container checkpoints are not supported");
const noSuchPlugin: Route = ({ ref }) => json({ message: `plugin "${ref}" not found: ${NO_MANAGED_PLUGINS}` }, 404);

/**
 * Docker features that tsswarm lacks. Lists are empty so that `docker system prune` and `docker inspect` work. Other
 * routes return 501 with an alternative.
 */
const UNSUPPORTED_ROUTES: Routes = {
  "POST /build/cancel": notImplemented("to cancel a build, close the connection of its request"),
  "GET /plugins": () => json([]),
  "GET /plugins/{ref}/json": noSuchPlugin,
  "DELETE /plugins/{ref}": noSuchPlugin,
  "GET /plugins/privileges": plugins,
  "POST /plugins/{ref}": plugins,
  "GET /containers/{ref}/checkpoints": checkpoints,
  "POST /containers/{ref}/checkpoints": checkpoints,
  "GET /containers/{ref}/attach/ws": notImplemented(
    "attaching over WebSocket is not supported: use POST /containers/ID/attach",
  ),
};

export const SYSTEM_ROUTES: Routes = {
  ...PING_ROUTES,
  ...UNSUPPORTED_ROUTES,
  "GET /version": version,
  "GET /info": info,
  "GET /events": events,
  "GET /system/df": diskUsage,
};

function notImplemented(message: string): Route {
  return () => json({ message }, 501);
}
