// Serves the views of the forms of actions.

import type { ActionStreams, ActionViews } from "../../api/actions.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";

export const ACTION_VIEWS: ViewHandlers<ActionViews> = {};

export const ACTION_STREAMS: StreamHandlers<ActionStreams> = {};
