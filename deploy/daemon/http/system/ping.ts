// /_ping, every client's first request. Its headers select the API version and the builder.

import type { Route, Routes } from "../route.ts";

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

export const PING_ROUTES: Routes = { "GET /_ping": ping, "HEAD /_ping": ping };
