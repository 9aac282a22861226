// The system routes: ping, version, info, events and disk usage.

import type { Routes } from "../route.ts";
import { UNSUPPORTED_ROUTES } from "./unsupported.ts";
import { diskUsage } from "./disk-usage.ts";
import { events } from "../events/route.ts";
import { info } from "./info.ts";
import { PING_ROUTES } from "./ping.ts";
import { version } from "./version.ts";

export const SYSTEM_ROUTES: Routes = {
  ...PING_ROUTES,
  ...UNSUPPORTED_ROUTES,
  "GET /version": version,
  "GET /info": info,
  "GET /events": events,
  "GET /system/df": diskUsage,
};
