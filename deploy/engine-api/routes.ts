// All routes of Docker's Engine API.

import { IMAGE_ROUTES } from "./images/store.ts";
import { REGISTRY_ROUTES } from "./images/registry.ts";
import { VOLUME_ROUTES } from "./volumes.ts";
import type { Routes } from "./route.ts";
import { SECRET_ROUTES } from "./secrets.ts";
import { PING_ROUTES } from "./system/ping.ts";

export const ROUTES: Routes = {
  ...PING_ROUTES,
  ...IMAGE_ROUTES,
  ...REGISTRY_ROUTES,
  ...VOLUME_ROUTES,
  ...SECRET_ROUTES,
};
