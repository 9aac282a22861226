// The build routes. Each loads its code on first use, because most daemons never build.

import type { Routes } from "../route.ts";

export const BUILD_ROUTES: Routes = {
  "POST /build": async (...requested) => (await import("./classic/build.ts")).build(...requested),
  "POST /build/prune": async (...requested) => (await import("./classic/cache.ts")).prune(...requested),
  "POST /grpc": async (...requested) => (await import("./grpc/control.ts")).control(...requested),
  "POST /session": async (...requested) => (await import("./session/sessions.ts")).acceptSession(...requested),
};
