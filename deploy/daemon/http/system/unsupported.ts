// Docker features that tsswarm lacks. Lists are empty so that `docker system prune` and `docker inspect` work. Other
// routes return 501 with an alternative.

import { NO_MANAGED_PLUGINS } from "../../../../proto/model/volume/drivers.ts";
import { json } from "../server/response.ts";
import type { Route, Routes } from "../route.ts";

function notImplemented(message: string): Route {
  return () => json({ message }, 501);
}

const plugins = notImplemented(NO_MANAGED_PLUGINS);
const checkpoints = notImplemented("container checkpoints are not supported");
const noSuchPlugin: Route = ({ ref }) => json({ message: `plugin "${ref}" not found: ${NO_MANAGED_PLUGINS}` }, 404);

export const UNSUPPORTED_ROUTES: Routes = {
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
