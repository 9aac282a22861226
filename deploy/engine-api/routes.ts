// All routes of Docker's Engine API.

import type { Routes } from "./route.ts";
import { PING_ROUTES } from "./system/ping.ts";

export const ROUTES: Routes = {
  ...PING_ROUTES,
};
