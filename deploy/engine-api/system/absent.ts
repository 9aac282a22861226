// What Docker has and tsswarm has not. Lists of it are empty, so that `docker system prune` and `docker inspect` work; the rest is answered
// with 501 and what to do instead.

import { json } from "../http/answer.ts";
import type { Route, Routes } from "../route.ts";

function absent(message: string): Route {
  return () => json({ message }, 501);
}

const plugins = absent("tsswarm has no plugins: its volume, network and log drivers are built in");
const checkpoints = absent("tsswarm makes no checkpoints of containers");
const locking = absent("tsswarm does not lock a swarm, so there is no unlock key and nothing to unlock");
const noSuchPlugin: Route = ({ ref }) => json({ message: `plugin "${ref}" not found` }, 404);

export const ABSENT_ROUTES: Routes = {
  "POST /build/cancel": absent("a build is cancelled by closing the connection of its request"),
  "GET /plugins": () => json([]),
  "GET /plugins/{ref}/json": noSuchPlugin,
  "DELETE /plugins/{ref}": noSuchPlugin,
  "GET /plugins/privileges": plugins,
  "POST /plugins/{ref}": plugins,
  "GET /containers/{ref}/checkpoints": checkpoints,
  "POST /containers/{ref}/checkpoints": checkpoints,
  "GET /containers/{ref}/attach/ws": absent("tsswarm does not attach over WebSocket: use POST /containers/ID/attach"),
  "POST /swarm/unlock": locking,
  "GET /swarm/unlockkey": locking,
};
