// Serves the views of networks, volumes, secrets and configs.

import type { ResourceStreams, ResourceViews } from "../../api/resources.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";

export const RESOURCE_VIEWS: ViewHandlers<ResourceViews> = {};

export const RESOURCE_STREAMS: StreamHandlers<ResourceStreams> = {};
