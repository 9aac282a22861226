// Serves the views of the overview page.

import type { OverviewViews } from "../../api/overview.ts";
import type { ViewHandlers } from "../handlers.ts";

export const OVERVIEW_VIEWS: ViewHandlers<OverviewViews> = {};
