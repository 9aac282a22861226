// Serves the views of the node pages.

import type { NodeViews } from "../../api/nodes.ts";
import type { ViewHandlers } from "../handlers.ts";

export const NODE_VIEWS: ViewHandlers<NodeViews> = {};
