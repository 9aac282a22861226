// The build routes. Each loads its code on first use, because most daemons never build.

import type { Routes } from "../route.ts";

export const BUILD_ROUTES: Routes = {
  "POST /build": async (...asked) => (await import("./classic/build.ts")).build(...asked),
  "POST /build/prune": async (...asked) => (await import("./classic/cache.ts")).prune(...asked),
  "POST /grpc": async (...asked) => (await import("./grpc/control.ts")).control(...asked),
  "POST /session": async (...asked) => (await import("./session/sessions.ts")).acceptSession(...asked),
};
