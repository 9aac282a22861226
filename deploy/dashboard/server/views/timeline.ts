// Serves the views of the timeline.

import type { TimelineStreams, TimelineViews } from "../../api/timeline.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";

export const TIMELINE_VIEWS: ViewHandlers<TimelineViews> = {};

export const TIMELINE_STREAMS: StreamHandlers<TimelineStreams> = {};
