// Serves the views of the service pages.

import type { ServiceViews } from "../../api/services.ts";
import type { ViewHandlers } from "../handlers.ts";

export const SERVICE_VIEWS: ViewHandlers<ServiceViews> = {};
