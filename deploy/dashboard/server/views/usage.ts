// Serves the views of resource usage.

import type { UsageViews } from "../../api/usage.ts";
import type { ViewHandlers } from "../handlers.ts";

export const USAGE_VIEWS: ViewHandlers<UsageViews> = {};
